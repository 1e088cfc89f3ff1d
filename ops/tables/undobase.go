package tables

// "postraft apply" saves the applied file with the table, as its base. The next apply writes only what differs from the base. So the undo
// of an apply must restore the previous base too:
//
//	                                 base   table
//	an apply changes ann to bob      bob    bob
//	the undo restores ann            ann    ann
//	the same file is applied again   bob    bob     This would write nothing if the base still had bob.
//
// Each apply also saves a delta with every table, from which the previous base can be computed. The steps are:
//
//  1. Find the Raft index with which the apply has labeled its deltas (planIndexOfApply).
//  2. For each table with such a delta, compute the previous base (rebuildPreviousBase).
//  3. Add that base to the plan, so that it is committed together with the reverted entries (restoreBase).

import (
	"postraft/dict"
	"postraft/fsm"
)

// restoreBases adds the previous bases to the plan of an undo. The plan must already have the reverted entries. Each of the parts
// describes one table in which the apply has changed entries.
func (op *UndoChange) restoreBases(p *Plan, parts []tablePart) error {
	planIndex := planIndexOfApply(parts, op.Index)

	// The loop cannot be over parts, because an apply may have changed the base of a table and none of its entries.
	for name, table := range p.state.Each() {
		delta, wasInApply := findDelta(table, planIndex)
		if !wasInApply || !op.mayChangeTable(name) {
			continue
		}
		part, hasChangedEntries := partOf(parts, name)
		if !hasChangedEntries {
			part = tablePart{name: name, current: table}
		}
		if err := p.restoreBase(part, delta); err != nil {
			return err
		}
	}
	return nil
}

// restoreBasesBeforeRestore is restoreBases for the undo of a restore, which has replaced the bases as an apply does (restorebase.go).
func (op *UndoChange) restoreBasesBeforeRestore(p *Plan, parts []tablePart) error {
	for _, part := range parts {
		keepsKindOfKeys := part.kind == editedEntries || part.kind == replacedEntries || part.kind == replacedRules
		deltas := deltasBefore(part.current, op.Index)
		if !keepsKindOfKeys || part.isReimported || len(deltas) == 0 || !op.mayChangeTable(part.name) {
			continue
		}
		// Not every restore stores a delta, so the newest one may belong to an earlier change.
		delta := deltas[len(deltas)-1]
		records, _ := p.node.FSM().History().Records(p.state, part.name)
		if !isDeltaOfRestore(delta) || commitOfDelta(records, delta.Stamp, op.Index) != op.Index {
			continue
		}
		if err := p.restoreBase(part, delta); err != nil {
			return err
		}
	}
	return nil
}

// mayChangeTable reports whether the caller of the undo has the right to change a table.
func (op *UndoChange) mayChangeTable(name string) bool {
	return op.Guard.Table(name) == nil
}

// planIndexOfApply returns the Raft index at which an apply was planned, which is the Stamp of its deltas. It is the highest Stamp before
// the commit: with deltas stamped 10, 20 and 30, the apply that was committed at index 23 was planned at 20.
func planIndexOfApply(parts []tablePart, commitIndex uint64) uint64 {
	var planIndex uint64
	for _, part := range parts {
		for _, delta := range deltasBefore(part.current, commitIndex) {
			planIndex = max(planIndex, delta.Stamp)
		}
	}
	return planIndex
}

// findDelta returns the delta that the apply with a plan index has left in the base of a table.
func findDelta(table *fsm.Table, planIndex uint64) (delta fsm.BaseDelta, found bool) {
	for _, delta := range table.Base().Deltas() {
		if delta.Stamp == planIndex {
			return delta, true
		}
	}
	return fsm.BaseDelta{}, false
}

// restoreBase adds the previous base of one table to the plan.
func (p *Plan) restoreBase(part tablePart, delta fsm.BaseDelta) error {
	tableAfterUndo, exists := p.plannedTable(part.name)
	if !exists {
		return nil // The undo drops the table, and its base with it.
	}
	previous, ok := rebuildPreviousBase(p.describeUndoneApply(part, delta))
	if !ok {
		return nil // The current base stays. A guessed one could make the next apply delete entries.
	}

	base, err := fsm.NewBase(fsm.Deployment{
		Stamp:      p.state.Index,
		FileDigest: previous.fileDigest,
		File:       previous.entries,
		Dated:      previous.expiringLines,
		Table:      tableAfterUndo,
		Deltas:     part.current.Base().Deltas(), // Earlier applies can still be undone.
	})
	if err != nil {
		return err
	}
	p.bases[part.name] = base

	// The commit must fail if somebody changes the table or its base meanwhile.
	p.dependOnBaseInputs(part.name)
	return nil
}

// describeUndoneApply collects what an apply did to one table. A hash table is reverted key by key, which needs the changes of its keys.
// The other types are ordered lists of rules, which are reverted as a whole, and so need the whole old table.
func (p *Plan) describeUndoneApply(part tablePart, delta fsm.BaseDelta) undoneApply {
	if part.current.Type == dict.TypeHash {
		return undoneApply{current: part.current, delta: delta, changes: part.changes()}
	}
	return undoneApply{current: part.current, delta: delta, tableBefore: p.tableBeforeApply(part, delta.Stamp)}
}

// plannedTable returns a table as it will be after the plan is committed.
func (p *Plan) plannedTable(name string) (table *fsm.Table, exists bool) {
	table = p.Peek(name)
	for _, change := range p.Tables {
		if change.Name == name {
			table = change.After()
			break
		}
	}
	return table, table != nil
}

// tableBeforeApply returns a table as it was just before an apply, or nil if the history does not have that version.
func (p *Plan) tableBeforeApply(part tablePart, planIndex uint64) *fsm.Table {
	hasChangedEntries := len(part.records) > 0
	if hasChangedEntries {
		return part.before
	}
	table, _ := p.node.FSM().History().At(p.state, part.name, planIndex)
	return table
}
