package filemerge

// Sometimes a file changes although nobody has made a new decision, and the merge would then undo newer work in the raft table. This file
// recognizes three such kinds of edits. They are left out of the merge, and the operator is told.
//
//   - LeftOutOldText: Years before the migration, somebody added bob@ with "postmap -i", so virtual.db has him and the text file does
//     not. The next postmap drops him from virtual.db, although nobody has deleted a line.
//   - LeftOutDiscard: A failed job has emptied the file, and the operator has discarded that version. When the real file returns, all
//     its keys seem to be new.
//   - LeftOutLate: A deployment reaches this relay after the others, and somebody has changed the key in between; see history.go.
//
// The first two are found by comparing the edit with an earlier state of the file.

import (
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// A LeftOut is an edit that a merge has not written.
type LeftOut struct {
	Key    string
	Value  Value // what the merge would have written
	Reason api.LeftOutReason
}

// valueToWrite returns the value that the table gets for an edit. If the edit is left out in whole or in part, the value differs from
// that of mergedValue, and the reason says why.
func (in Input) valueToWrite(e edit, history History) (Value, api.LeftOutReason) {
	// A key that only the text file had is added, because that overwrites nothing.
	repeatsOldText := in.OldText != nil && e.before.Exists && e.after == ValueOf(in.OldText, e.key)
	revertsDiscard := in.BeforeDiscard != nil && e.after == ValueOf(in.BeforeDiscard, e.key)
	switch {
	case repeatsOldText:
		return e.inTable, api.LeftOutOldText
	case revertsDiscard:
		return e.inTable, api.LeftOutDiscard
	default:
		return history.valueUnlessLate(in, e), api.LeftOutLate
	}
}

// advance applies the edits between base and version to an earlier state of the file. So only the first edit of a key can be left out
// because of that state. Once the state equals the version, it is no longer needed, and the result is nil.
func advance(earlier, base, version *packed.Table) *packed.Table {
	if earlier == nil {
		return nil
	}
	editor := earlier.Edit()
	for change := range fsm.Diff(base, version) {
		write(editor, string(change.Key), valueFromBytes(change.New))
	}
	edited := editor.Table()
	if edited.Digest() == version.Digest() {
		return nil
	}
	return edited
}

// NextBeforeDiscard returns the Input.BeforeDiscard of the next merge, if the operator discards in.Version. After several discards in a
// row, that is still the state before the first one.
func NextBeforeDiscard(in Input) *packed.Table {
	before := in.BeforeDiscard
	if before == nil {
		before = KeysOf(in.TableType, in.Base)
	}
	if before.Digest() == KeysOf(in.TableType, in.Version).Digest() {
		return nil
	}
	return before
}
