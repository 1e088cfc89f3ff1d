package tables

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// An Amender lets an undo revert a change together with its later corrections. For example, a new end date for the forward of a departed
// person belongs to the departure, and must not outlive its undo.
//
// It gets the earlier change of one entry, and the item that the entry has now. It returns the change as it has been amended since, or
// else as it is. The nil Amender amends nothing.
type Amender func(earlier fsm.Change, current dict.Item) fsm.Change

// amendPart returns a part with amended records. Only the direct writes of single entries can be amended.
func (amend Amender) amendPart(part tablePart) tablePart {
	if amend == nil || part.kind != editedEntries || part.current == nil || part.records[0].Way != fsm.WayCommand {
		return part
	}
	part.records = slices.Clone(part.records)
	for i, record := range part.records {
		part.records[i].Change = amend(record.Change, part.current.Item(record.Key))
	}
	return part
}
