package adoptedfile

// This file merges an edit of a file with fixed keys, such as /etc/postfix/virtual. The agent accepts a change when plain Postfix would have
// obeyed it. Postfix reads virtual.db and not the text, so the agent looks at both:
//
//	text          database             the agent
//	changed       unchanged            waits for postmap
//	changed       has the same change  accepts the change
//	unchanged     has a new value      accepts that value, which stems from "postmap -i"
//	has the key   has lost it          only warns, because postmap may have failed halfway

import (
	"slices"

	"postraft/dict"
	"postraft/fsm/packed"
)

// mergeKeyEdit is edit.merge for a table with fixed keys.
func (e edit) mergeKeyEdit() editResult {
	accepted := withValuesFrom(e.saved.PreviousFile, e.effective, e.acceptedKeys())
	changedKeys := e.changedKeys(accepted)
	review := e.reviewHistory(accepted, changedKeys)

	merged := e.table
	if e.scope != noChanges {
		merged = e.threeWayMerge(accepted, review).Entries
	}

	// The merge base gets only the changes that the table has now.
	state := e.saved
	state.Base = withValuesFrom(e.baseWithRepeatedEdits(accepted, review), accepted, keysWithSameValue(changedKeys, accepted, merged))

	// The remembered text gets only the changes that the text has. With a key from "postmap -i" in it, the text would seem to delete that key.
	state = state.markSeen(withValuesFrom(e.saved.PreviousFile, accepted, keysWithSameValue(changedKeys, accepted, e.text)))
	if e.scope == additionsOnly {
		state = state.markSeen(withoutNewKeys(e.text, state)) // A new line stays unseen, so that it is merged after the next postmap.
	}
	return editResult{entries: merged, state: state, review: review}
}

// acceptedKeys returns the keys whose change the agent accepts, according to the table above and to the scope.
func (e edit) acceptedKeys() []string {
	var keys []string
	for _, key := range differingKeys(e.text, e.saved.PreviousFile) {
		inText := valueOf(e.text, key)
		if !inText.exists && e.isBareDatabase {
			continue // There is no real text that could confirm the deletion.
		}
		if inText == valueOf(e.effective, key) {
			keys = append(keys, key)
		}
	}
	inDatabase := Compare(dict.TypeHash, e.previousEffective, e.effective)
	keys = slices.Concat(keys, inDatabase.Added, inDatabase.Changed)
	if e.scope.allowsOnlyAdditions() {
		return slices.DeleteFunc(keys, e.saved.hasKey)
	}
	return keys
}

// keysWithSameValue returns those of the keys in which a and b agree. Both may lack a key.
func keysWithSameValue(keys []string, a, b *packed.Table) []string {
	var same []string
	for _, key := range keys {
		if valueOf(a, key) == valueOf(b, key) {
			same = append(same, key)
		}
	}
	return same
}

// withoutNewKeys returns a text without the keys that a state does not know.
func withoutNewKeys(text *packed.Table, state MergeState) *packed.Table {
	added := Compare(dict.TypeHash, state.PreviousFile, text).Added
	newKeys := slices.DeleteFunc(added, state.hasKey)
	return withValuesFrom(text, state.PreviousFile, newKeys)
}

// hasKey reports whether the merge base or the previous text has a key.
func (s MergeState) hasKey(key string) bool {
	return valueOf(s.Base, key).exists || valueOf(s.PreviousFile, key).exists
}

// unmergedDatabaseKeys returns the keys in which the database differs from the text, and whose change the table has never got.
func (e edit) unmergedDatabaseKeys(result editResult) []string {
	var keys []string
	for _, key := range differingKeys(e.effective, e.text) {
		inDatabase := valueOf(e.effective, key)
		if inDatabase != valueOf(result.state.Base, key) && inDatabase != valueOf(result.entries, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
