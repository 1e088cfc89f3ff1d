package tables

// An undo keeps an entry that has changed since the change to undo. That is wrong if the later change was only a correction:
//
//	change 5   Rita leaves         rita@ forwards to tom@ until May
//	change 9   a new end date      rita@ forwards to tom@ until June
//
// The undo of change 5 must remove the forward, whatever its end date. So the caller may amend change 5 to say "until June", and the entry
// then counts as unchanged since.
//
// Invariant: only the undo's copy of a record is amended, and never the history.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// An Amender lets an undo revert a change together with its later corrections. It gets the earlier change of one entry, and the item that
// the entry has now. It returns the change with its corrections, or unaltered if there are none. The nil Amender amends nothing.
type Amender func(earlier fsm.Change, current dict.Item) fsm.Change

// amendPart returns a part, which is what one change has done to one table, with amended records.
func (amend Amender) amendPart(part tablePart) tablePart {
	if amend == nil || !isAmendable(part) {
		return part
	}
	part.records = slices.Clone(part.records)
	for i, record := range part.records {
		part.records[i].Change = amend(record.Change, part.current.Item(record.Key))
	}
	return part
}

// isAmendable reports whether a command has written single entries of a table that still exists. An import, for example, has not.
func isAmendable(part tablePart) bool {
	return part.kind == editedEntries && part.current != nil && part.records[0].Way == fsm.WayCommand
}
