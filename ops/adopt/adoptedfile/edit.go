package adoptedfile

// The agent merges a change of a file when plain Postfix would have obeyed it. Postfix reads virtual.db, and not the text, so the agent
// looks at both:
//
//	text          database      the agent
//	changed       unchanged     waits for postmap
//	changed       the same      merges the change
//	unchanged     has a value   merges the value, as after "postmap -i"
//	has the key   has lost it   only warns, because postmap may have failed halfway
//
// Invariant: a key that the agent leaves out keeps its value in the merge base, so that a repair can still merge it.
//
// This file has no side effects. Its steps are:
//
//  1. Build the edited version: the previous version of the text, with the changes that the agent may merge.
//  2. Correct the merge base for the keys whose edit the table has had before, or has lost by an undo.
//  3. Let Decide merge the edited version, and compute the state for the next merge.

import (
	"errors"
	"slices"

	"postraft/dict"
	"postraft/fsm/packed"
)

// The reasons for which the agent merges nothing of a file, and keeps its merge base.
var (
	errReplaced    = errors.New("it seems to be another file, such as the default of a package")
	errUnknownBase = errors.New("the entries of its last merge are unknown")
)

// A scope says which changes of an edit are merged.
type scope int

const (
	allChanges scope = iota

	// additionsForNow is for a text that is still being written. Its other changes are merged once it has settled.
	additionsForNow

	// additionsOnly is for an edit of unknown age. Its other changes become dormant.
	additionsOnly

	// noChanges is for a version that nobody has meant as an edit of the table. All its changes become dormant.
	noChanges
)

// An edit is the input of the agent's merge.
type edit struct {
	facts             Facts         // facts.File is the text
	effective         *packed.Table // equals the text unless there is a database beside it
	previousEffective *packed.Table // at the last merge
	isBareDatabase    bool          // there is no text that could confirm a deletion
	scope             scope

	history        History
	lastMergeIndex uint64
}

// An editResult is the output of the agent's merge.
type editResult struct {
	entries *packed.Table // the merged table
	state   MergeState    // to be saved once the table has got entries

	repeatedKeys []string // the table has had their edit since the last merge, and no longer has it
	index        uint64   // of the last change of the table that is known to belong to this edit or an earlier one
}

// checkMergeable returns an error if the agent must leave a file to an operator.
func (f Facts) checkMergeable() error {
	if f.Base == nil {
		return errUnknownBase
	}
	f.MergeState = startingState(f)
	isEmptied := keysOf(f.TableType, f.File).Len() == 0 && len(keysDeletedOnlyFromFile(f)) > 0
	if f.isFileEdited() && (isEmptied || f.isFileReplaced()) {
		return errReplaced
	}
	return nil
}

// merge takes the three steps. The facts of the edit must have passed checkMergeable.
func (e edit) merge() editResult {
	tableType := e.facts.TableType
	edited := e.editedVersion()
	editedKeys := e.editedKeys(edited)
	past := e.consultHistory(edited, editedKeys)

	// A repeated edit counts as merged already. For an undone one, the table counts as unchanged.
	facts := e.facts
	facts.File = edited
	facts.PreviousFile = withKeysFrom(tableType, facts.PreviousFile, edited, past.repeatedKeys)
	baseWithRepeats := withKeysFrom(tableType, facts.Base, edited, past.repeatedKeys)
	facts.Base = withKeysFrom(tableType, baseWithRepeats, facts.Table, past.undoneKeys)

	var decision Decision
	if e.scope == noChanges {
		dormant := e.facts.MergeState
		dormant.Base = baseWithRepeats
		decision = keepTable(facts.Table, dormant.withPreviousFile(edited))
	} else {
		decision = Decide(facts)
	}

	state := decision.StateAfterMerge
	if !dict.IsPattern(tableType) {
		state = e.stateOfKeys(baseWithRepeats, edited, decision.Entries, editedKeys)
	}
	if e.scope == additionsOnly {
		state = state.withPreviousFile(e.textWithoutWaitingAdditions(state))
	}
	return editResult{entries: decision.Entries, state: state, repeatedKeys: past.repeatedKeys, index: past.index}
}

// editedKeys returns the keys that have changed since the last merge, in the edited version or in the effective entries.
func (e edit) editedKeys(edited *packed.Table) []string {
	inText := Compare(e.facts.TableType, e.facts.PreviousFile, edited)
	inEffect := Compare(e.facts.TableType, e.previousEffective, e.effective)
	keys := slices.Concat(inText.keys(), inEffect.keys())
	slices.Sort(keys)
	return slices.Compact(keys)
}

// editedVersion is step 1.
func (e edit) editedVersion() *packed.Table {
	previous := e.facts.PreviousFile
	isAdditive := e.scope == additionsForNow || e.scope == additionsOnly
	if dict.IsPattern(e.facts.TableType) {
		if isAdditive {
			// With an empty base, the merge sees no deletions, and each changed rule is a conflict that the previous version wins.
			return tableOfLines(parseRules(e.facts.TableType, new(packed.Table), previous, e.effective).Merge().Text)
		}
		return e.effective
	}

	var keys []string
	for _, key := range differingKeys(e.facts.File, previous) {
		inText := valueOf(e.facts.File, key)
		isUnconfirmedDeletion := e.isBareDatabase && !inText.exists
		if inText == valueOf(e.effective, key) && !isUnconfirmedDeletion {
			keys = append(keys, key)
		}
	}
	inDatabase := Compare(dict.TypeHash, e.previousEffective, e.effective)
	keys = slices.Concat(keys, inDatabase.Added, inDatabase.Changed)
	if isAdditive {
		keys = slices.DeleteFunc(keys, e.facts.MergeState.hasKey)
	}
	return withValuesFrom(previous, e.effective, keys)
}

// A pastOfEdit is what the history of a table says about the keys of an edit.
type pastOfEdit struct {
	repeatedKeys []string // see editResult
	undoneKeys   []string // an undo has reverted their previous edit, so the table has no value of its own that could be lost
	index        uint64   // see editResult
}

// consultHistory finds the keys for step 2.
func (e edit) consultHistory(edited *packed.Table, editedKeys []string) pastOfEdit {
	inFile := keysOf(e.facts.TableType, edited)
	inBase := keysOf(e.facts.TableType, e.facts.Base)
	inTable := keysOf(e.facts.TableType, e.facts.Table)

	past := pastOfEdit{index: e.lastMergeIndex}
	for _, key := range editedKeys {
		writtenAt := e.history.lastWrite(key, inFile)
		past.index = max(past.index, writtenAt)
		switch {
		case valueOf(inFile, key) == valueOf(inTable, key), valueOf(inFile, key) == valueOf(inBase, key):
			// A merge writes nothing for this key.
		case writtenAt > e.lastMergeIndex:
			past.repeatedKeys = append(past.repeatedKeys, key)
		case e.history.isUndone(key, inBase, inTable):
			past.undoneKeys = append(past.undoneKeys, key)
		}
	}
	return past
}

// stateOfKeys returns the next state for a table with fixed keys. merged is the table after the merge.
//
// The previous version must stay a version of the text. If it got a key from "postmap -i", the text would seem to have deleted that key.
func (e edit) stateOfKeys(base, edited, merged *packed.Table, editedKeys []string) MergeState {
	var inTable, inText []string
	for _, key := range editedKeys {
		if valueOf(edited, key) == valueOf(merged, key) {
			inTable = append(inTable, key)
		}
		if valueOf(edited, key) == valueOf(e.facts.File, key) {
			inText = append(inText, key)
		}
	}
	state := e.facts.MergeState
	state.Base = withValuesFrom(base, edited, inTable)
	return state.withPreviousFile(withValuesFrom(state.PreviousFile, edited, inText))
}

// textWithoutWaitingAdditions returns the text without its new lines that still wait for postmap.
func (e edit) textWithoutWaitingAdditions(state MergeState) *packed.Table {
	if dict.IsPattern(e.facts.TableType) {
		return e.facts.File
	}
	added := Compare(dict.TypeHash, state.PreviousFile, e.facts.File).Added
	return withValuesFrom(e.facts.File, state.PreviousFile, slices.DeleteFunc(added, state.hasKey))
}

// unmergedDatabaseKeys returns the keys in which the database differs from the text, and whose change the table has never got.
func (e edit) unmergedDatabaseKeys(result editResult) []string {
	return slices.DeleteFunc(differingKeys(e.effective, e.facts.File), func(key string) bool {
		inDatabase := valueOf(e.effective, key)
		return inDatabase == valueOf(result.state.Base, key) || inDatabase == valueOf(result.entries, key)
	})
}

// hasKey reports whether the file or the table has had a key at the last merge.
func (s MergeState) hasKey(key string) bool {
	return valueOf(s.Base, key).exists || valueOf(s.PreviousFile, key).exists
}

// withPreviousFile returns the state with another previous version. The changes that the merge base lacks are dormant from then on, and
// are reported until a repair.
func (s MergeState) withPreviousFile(file *packed.Table) MergeState {
	isEdited := file.Digest() != s.PreviousFile.Digest()
	hasDormantEdits := file.Digest() != s.Base.Digest()
	return MergeState{
		Base:           s.Base,
		PreviousFile:   file,
		IsPartlyMerged: hasDormantEdits && (isEdited || s.IsPartlyMerged),
	}
}
