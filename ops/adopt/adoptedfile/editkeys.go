package adoptedfile

// This file merges an edit of a file with fixed keys, such as /etc/postfix/virtual, into its raft table. Suppose that somebody adds jobs@
// to the text and runs postmap(1), and then adds press@ and forgets postmap:
//
//	key      text   database   merged table   next merge base   next previous file
//	jobs@    eve    eve        eve            eve               eve
//	press@   bob    -          -              -                 -
//
// Plain Postfix would know only jobs@, so only that change is accepted. The previous file, with which the next merge compares the text,
// does not get press@. That line therefore still counts as a new edit when somebody runs postmap.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm/packed"
)

// mergeKeyEdit merges an edit into a table with fixed keys.
func mergeKeyEdit(e edit) editResult {
	// 1. Replace the text by a version that has only the accepted changes.
	accepted := e.input
	accepted.File = textWithAcceptedChanges(e.input, e.database, e.scope)

	// 2. Find the changes that the table has had before, and merge the others.
	changed := changedKeys(accepted, e.database)
	review := e.history.review(accepted, changed)
	merged := e.input.Table
	if e.scope != noChanges {
		merged = Decide(correctByHistory(accepted, review)).Entries
	}

	// 3. The merge base gets the accepted changes that the table has now.
	state := e.input.MergeState
	state.Base = baseWithRepeatedEdits(accepted, review)
	state.Base = withAgreedValues(state.Base, changed, accepted.File, merged)

	// 4. The previous file gets the accepted changes that the text has. "postmap -i" adds a key to the database alone. If the previous file
	// got that key, the next merge would miss it in the text, and delete it.
	text := e.input.File
	previousFile := withAgreedValues(state.PreviousFile, changed, accepted.File, text)
	state = state.withPreviousFile(previousFile)
	if e.scope == additionsOnly {
		state = leaveChangesToOperator(state, text)
	}
	return editResult{entries: merged, state: state, review: review}
}

// withAgreedValues returns a copy of target with new values for some keys. A key gets the value that a and b agree on, and is deleted if
// both lack it. It is left alone if they differ.
func withAgreedValues(target *packed.Table, keys []string, a, b *packed.Table) *packed.Table {
	var agreed []string
	for _, key := range keys {
		if valueOf(a, key) == valueOf(b, key) {
			agreed = append(agreed, key)
		}
	}
	return withValuesFrom(target, a, agreed)
}

// leaveChangesToOperator copies the changed and deleted lines of the text into the previous file, so that no later merge takes them for
// new edits. The added lines are not copied, because the agent should still merge them after the next postmap.
func leaveChangesToOperator(state MergeState, text *packed.Table) MergeState {
	added := Compare(dict.TypeHash, state.PreviousFile, text).Added
	newKeys := slices.DeleteFunc(added, state.hasKey)
	withoutNewKeys := withValuesFrom(text, state.PreviousFile, newKeys)
	return state.withPreviousFile(withoutNewKeys)
}
