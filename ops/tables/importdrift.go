package tables

// An import replaces a table, and so deletes what others have added since its file was written. Suppose that an operator exports the
// aliases and edits the file, while a colleague puts jobs@example.com. The import of that file deletes the new alias.
//
// Such changes of others are called drift. This file finds them in two steps:
//
//  1. Find the base, which is the table as the last import has left it, or the file of a later apply.
//  2. Compare the base, the current table and the new one, as an apply does (drift.go).
//
// The result only informs. An import is never refused for it, because a nightly job would then stop after one put, and mail for new
// recipients would bounce.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// revertedChanges returns the changes of others that the import deletes or reverts. It returns nil if there are none, or none are known.
func (op *ImportTable) revertedChanges(p *Plan, table *TableChange) *Drift {
	// A source or a watched file owns its table, and reverts the changes of others on purpose.
	isOperatorImport := op.Options.Way == fsm.WayImport
	if !isOperatorImport || table.Creates {
		return nil
	}
	// The entries of a cache come and go without anybody's decision.
	current := p.Peek(op.Table)
	if current.Type != op.Options.Type || current.Settings.IsCache() {
		return nil
	}
	base := op.lastImportedFile(p)
	if !base.isKnown() || base.table.Type != current.Type {
		return nil
	}

	var drift Drift
	err := p.findDrift(table, base, &drift)
	if err != nil || drift.Len() == 0 {
		return nil // A lack of memory for the comparison must not stop the import.
	}
	return &drift
}

// lastImportedFile returns what the last import or apply has given the table. It is unknown if neither the history nor the table has that.
func (op *ImportTable) lastImportedFile(p *Plan) appliedFile {
	index, way := p.lastImport(op.Table)

	// The result of an apply includes the changes of others that it has kept, so its file counts instead.
	applied := storedBase(p.Peek(op.Table))
	if index == 0 || (way == fsm.WayApply && applied.isKnown()) {
		return applied
	}
	imported, _ := p.node.FSM().History().At(p.state, op.Table, index)
	if imported == nil {
		return appliedFile{}
	}

	// A line of the file may have an expiry date. Its temporary value then belongs to the base. Any other one is somebody else's.
	base := appliedFile{table: imported, dated: map[string]dict.Item{}}
	for key := range op.datedKeys(p.now) {
		base.dated[string(key)] = imported.Item(key)
	}
	return base
}

// lastImport returns the Raft index and the kind of the last change that has filled a table. The index is 0 if the history has none.
func (p *Plan) lastImport(name string) (index uint64, way fsm.Way) {
	records, _ := p.node.FSM().History().Records(p.state, name)
	for i := range slices.Backward(records) {
		record := &records[i]
		if isImportBase(record, p.way) {
			return record.Index, record.Way
		}
	}
	return 0, fsm.WayUnknown
}

// isImportBase reports whether a record of the history has created a table, or filled it from a file or a source. A Way is the label of
// a change in the history. The planned import has the label WayImport if it replaces the table, and WayMerge if it builds on its entries.
func isImportBase(record *fsm.Record, planned fsm.Way) bool {
	createsTable := record.Whole && record.Before == nil
	switch record.Way {
	case fsm.WayImport, fsm.WayApply, fsm.WayWatchFile, fsm.WayServer:
		return true
	case fsm.WayMerge:
		// A merge keeps the earlier changes of others, which a replacing import would still revert.
		return createsTable || planned == fsm.WayMerge
	case fsm.WayCommand:
		return createsTable
	default:
		return false
	}
}
