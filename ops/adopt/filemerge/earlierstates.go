package filemerge

// A merge remembers two earlier states of a file, to recognize an edit that only returns a key to one of them.
//
// Input.OldText is the text file at the migration. Suppose that somebody has added bob@ with "postmap -i" years ago, so virtual.db has
// bob@ and the text does not. The next postmap(1) drops bob@ from virtual.db, although nobody has deleted a line.
//
// Input.BeforeDiscard is the file before "postraft merge --discard". Suppose that a failed job has emptied the file, and the operator has
// discarded the empty version. When the real file returns, all its keys seem to be new.
//
// Each merge applies its edits to both states. So a state excuses only the first edit of a key, as here for bob@:
//
//	step                   OldText   base   version   the edit is
//	postmap                -         bob    -         left out
//	bob@ is added          -         -      eve       merged
//	bob@ is deleted again  eve       eve    -         merged

import (
	"postraft/fsm"
	"postraft/fsm/packed"
)

// repeatsOldText reports whether an edit gives a key what the text had at the migration.
func (in Input) repeatsOldText(e edit) bool {
	isNewKey := !e.before.Exists
	if in.OldText == nil || isNewKey { // A new key overwrites nothing, so it is safe to merge.
		return false
	}
	return e.after == ValueOf(in.OldText, e.key)
}

// revertsDiscard reports whether an edit gives a key what the file had before a version was discarded.
func (in Input) revertsDiscard(e edit) bool {
	return in.BeforeDiscard != nil && e.after == ValueOf(in.BeforeDiscard, e.key)
}

// stateAfterEdits returns an earlier state with the edits from base to version. It returns nil if there is no state, or if the result
// equals the version and can therefore excuse no more edits.
func stateAfterEdits(state, base, version *packed.Table) *packed.Table {
	if state == nil {
		return nil
	}
	editor := state.Edit()
	for change := range fsm.Diff(base, version) {
		write(editor, string(change.Key), valueFromBytes(change.New))
	}
	edited := editor.Table()
	if edited.Digest() == version.Digest() {
		return nil
	}
	return edited
}

// StateBeforeDiscard returns the state to remember when the operator discards in.Version. It is the base, unless an earlier discard has
// already left a state. It is nil if the discarded version has the same keys and values.
func StateBeforeDiscard(in Input) *packed.Table {
	state := in.BeforeDiscard
	if state == nil {
		state = KeysOf(in.TableType, in.Base)
	}
	if state.Digest() == KeysOf(in.TableType, in.Version).Digest() {
		return nil
	}
	return state
}
