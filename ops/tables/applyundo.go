package tables

// The undo of an apply also restores the base of each table. Otherwise the next apply would take the undo for a change of others, and the
// same files would deploy nothing.
//
// Normally a key that the apply has changed had its deployed value before, which the history shows. That is wrong where others had changed
// the key, and the file has adopted or overwritten their change. So there are two steps:
//
//  1. The apply stores those exceptions in its base, as an fsm.BaseUndo (newBaseUndo).
//  2. The undo reverts the changes of the apply in the current base, and then writes the exceptions (restoreBases).
//
// Invariant: a change of others never becomes a part of the base by an undo, because the next apply would delete it. So if the BaseUndo is
// gone, the base stays as it is, and the next apply keeps the undo and names its entries.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// newBaseUndo returns what the undo of a deployment needs. previous is the known base that it replaces, and before the table that it changes.
func newBaseUndo(next fsm.Deployment, previous applyBase, before *fsm.Table) fsm.BaseUndo {
	undo := fsm.BaseUndo{
		Stamp:          next.Stamp,
		FileDigest:     next.FileDigest,
		PreviousDigest: before.Base().FileDigest(),
		Permanent:      map[string]dict.Item{},
		Dated:          map[string]dict.Item{},
	}
	for change := range fsm.DiffItems(previous.table, before) {
		deployed := change.OldItem().WithoutTemporary()
		theirs := change.NewItem().WithoutTemporary()
		if deployed.Equal(theirs) {
			continue
		}
		// The keys of a pattern table are line numbers, which mean other rules after the apply.
		isStillKept := !dict.IsPattern(next.Table.Type) &&
			deployed.Equal(next.File.Item(change.Key).WithoutTemporary()) && theirs.Equal(next.Table.Item(change.Key).WithoutTemporary())
		if !isStillKept {
			undo.Permanent[string(change.Key)] = deployed
		}
	}
	for _, rows := range []map[string]dict.Item{previous.dated, next.Dated} {
		for key := range rows {
			if row := previous.dated[key].WithPermanent(nil); !row.Equal(next.Dated[key]) {
				undo.Dated[key] = row
			}
		}
	}
	return undo
}

// undosBefore returns the undos of a table whose stamps are below an index. A later stamp stems from the log of another cluster, or from a
// later apply.
func undosBefore(table *fsm.Table, index uint64) []fsm.BaseUndo {
	return slices.DeleteFunc(table.Base().Undos(), func(undo fsm.BaseUndo) bool { return undo.Stamp >= index })
}

// restoreBases adds the previous bases to the planned undo of an apply. That includes the tables of which the apply has changed only the
// base, because their files have adopted changes of others.
func (op *UndoChange) restoreBases(p *Plan, parts []tablePart) error {
	var stamp uint64
	partOf := map[string]tablePart{}
	for _, part := range parts {
		partOf[part.name] = part
		for _, undo := range undosBefore(part.current, op.Index) {
			stamp = max(stamp, undo.Stamp)
		}
	}
	for name, table := range p.state.Each() {
		undos := table.Base().Undos()
		position := slices.IndexFunc(undos, func(undo fsm.BaseUndo) bool { return undo.Stamp == stamp })
		if position < 0 || op.Guard.Table(name) != nil {
			continue
		}
		part, isChanged := partOf[name]
		if !isChanged {
			part = tablePart{name: name, current: table}
		}
		if err := p.restoreBase(part, undos[position]); err != nil {
			return err
		}
	}
	return nil
}

// restoreBase adds the previous base of one table to the plan. The part has no records if the apply has not changed the table.
func (p *Plan) restoreBase(part tablePart, undo fsm.BaseUndo) error {
	base := part.current.Base()
	restored := fsm.Deployment{
		Stamp: p.state.Index,
		Table: p.plannedTable(part.name),
		Dated: storedDatedRows(base),
		Undos: base.Undos(),
	}
	if restored.Table == nil {
		return nil // The undo drops the table with its base.
	}
	isLastApply := base.FileDigest() == undo.FileDigest
	if isLastApply {
		restored.FileDigest = undo.PreviousDigest
	}

	var reverted *fsm.Table
	switch {
	case part.current.Type == dict.TypeHash:
		reverted = revertedBase(part)
	case isLastApply:
		reverted = p.rulesBeforeApply(part, undo.Stamp)
	}
	if reverted == nil {
		return nil
	}
	restored.File = reverted.WithPermanentItems(undo.Permanent)
	maps.Copy(restored.Dated, undo.Dated)
	maps.DeleteFunc(restored.Dated, func(_ string, row dict.Item) bool { return !row.IsTemporary() })

	next, err := fsm.NewBase(restored)
	if err != nil {
		return err
	}
	p.bases[part.name] = next
	p.dependOnDeployment(part.name)
	return nil
}

// plannedTable returns a table as the plan leaves it, or nil if there will be none.
func (p *Plan) plannedTable(name string) *fsm.Table {
	for _, table := range p.Tables {
		if table.Name == name {
			return table.After()
		}
	}
	return p.Peek(name)
}

// revertedBase returns the current base of a hash table without the changes of one apply. What a later apply has changed again stays.
func revertedBase(part tablePart) *fsm.Table {
	editor := part.current.Deployed().EditItems()
	for change := range part.changes() {
		item := editor.Item(change.Key)
		if item.WithoutTemporary().Equal(change.NewItem().WithoutTemporary()) {
			item.Permanent = change.OldItem().Permanent
			editor.Set(change.Key, item)
		}
	}
	return editor.Table()
}

// rulesBeforeApply returns a pattern table as an apply has found it, or nil if the history does not have that version.
func (p *Plan) rulesBeforeApply(part tablePart, stamp uint64) *fsm.Table {
	if len(part.records) > 0 {
		return part.before
	}
	table, _ := p.node.FSM().History().At(p.state, part.name, stamp)
	return table
}
