package tables

// An import replaces a table, and so deletes what others have added since its file was written. Suppose that an operator exports the
// aliases and edits the file, while a colleague puts jobs@example.com. The import of that file deletes the new alias.
//
// This file finds such changes by comparing the table with its state after the last import. The result only informs. Unlike an apply, an
// import is never refused for it, because a nightly job would then stop after one put, and mail for new recipients would bounce.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// findDrift returns the changes of others that the import deletes or reverts. It returns nil if there are none, or if they are unknown.
func (op *ImportTable) findDrift(p *Plan, table *TableChange) *Drift {
	// A source or a watched file owns its table, and reverts the changes of others on purpose.
	if op.Options.Way != fsm.WayImport || table.Creates {
		return nil
	}
	// The entries of a cache come and go without anybody's decision.
	current := p.Peek(op.Table)
	if current.Type != op.Options.Type || current.Settings.IsCache() {
		return nil
	}

	history := p.node.FSM().History()
	records, _ := history.Records(p.state, op.Table)
	index := lastImport(records, p.way)
	if index == 0 {
		return nil
	}
	imported, _ := history.At(p.state, op.Table, index)
	if imported == nil || imported.Type != current.Type {
		return nil
	}
	base := applyBase{table: imported, dated: map[string]dict.Item{}}
	for key := range op.datedKeys(p.now) {
		base.dated[string(key)] = imported.Item(key)
	}

	var drift Drift
	err := p.findDrift(table, base, &drift)
	if err != nil || drift.Len() == 0 {
		return nil // A lack of memory for the comparison must not stop the import.
	}
	return &drift
}

// lastImport returns the index of the newest record that has created a table or filled it from a file or a source, or 0 if there is none.
// way is that of the present import: a merge counts only for the next merge, because it keeps whatever people had changed before.
func lastImport(records []fsm.Record, way fsm.Way) uint64 {
	imports := []fsm.Way{way, fsm.WayImport, fsm.WayApply, fsm.WayWatchFile, fsm.WayServer}
	for i := range slices.Backward(records) {
		record := &records[i]
		isCreation := record.Whole && record.Before == nil && (record.Way == fsm.WayCommand || record.Way == fsm.WayMerge)
		if isCreation || slices.Contains(imports, record.Way) {
			return record.Index
		}
	}
	return 0
}
