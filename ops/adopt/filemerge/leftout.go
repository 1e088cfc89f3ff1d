package filemerge

// Sometimes a file changes although nobody has made a new decision. Merging such an edit would undo newer work in the raft table, so it is
// left out, and the operator is told. There are three reasons, and a file explains each:
//
//   - LeftOutOldText: The indexed file only catches up with a text from before the migration; see earlierstates.go.
//   - LeftOutDiscard: The real file returns after the operator has discarded a broken one; see earlierstates.go.
//   - LeftOutLate: A deployment reaches this relay after the others; see history.go.

import "postraft/ops/api"

// A LeftOut is an edit that a merge has not written.
type LeftOut struct {
	Key    string
	Value  Value // what the merge would have written
	Reason api.LeftOutReason
}

// valueToWrite returns the value that the table gets for an edit. The reason is "" for an ordinary edit.
func (in Input) valueToWrite(e edit, history History) (Value, api.LeftOutReason) {
	if in.repeatsOldText(e) {
		return e.inTable, api.LeftOutOldText
	}
	if in.revertsDiscard(e) {
		return e.inTable, api.LeftOutDiscard
	}
	value := in.valueWithoutLateChanges(e, history.overruledDeployments(e.key))
	if value != in.mergedValue(e) {
		return value, api.LeftOutLate
	}
	return value, ""
}
