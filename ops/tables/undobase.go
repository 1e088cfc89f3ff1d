package tables

// Each table stores the file of its last "postraft apply", which is called its base. The next apply writes only what differs from the
// base. So the undo of an apply must restore the previous base too:
//
//	                                 base   table
//	an apply changes ann to bob      bob    bob
//	the undo restores ann            ann    ann     If the base still had bob, the next step would write nothing.
//	the same file is applied again   bob    bob
//
// An apply leaves a delta in the base of each of its tables, from which rebuildPreviousBase computes the base before it. This file finds
// the deltas of the apply that is undone, and adds the rebuilt bases to the plan.

import (
	"postraft/dict"
	"postraft/fsm"
)

// restoreBases adds the previous bases to a plan that already reverts the tables. parts has what the apply has done to each table whose
// entries it has changed.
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

// mayChangeTable reports whether the caller of the undo has the right to change a table.
func (op *UndoChange) mayChangeTable(name string) bool {
	return op.Guard.Table(name) == nil
}

// planIndexOfApply returns the Raft index at which an apply was planned. Its deltas have that index as their Stamp, because the index of
// the commit was not known yet. For example, with deltas stamped 10, 20 and 30, the apply that was committed at 23 was planned at 20.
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
	apply := pastApply{current: part.current, delta: delta}
	if part.current.Type == dict.TypeHash {
		apply.changes = part.changes()
	} else {
		apply.tableBefore = p.tableBeforeApply(part, delta.Stamp)
	}
	previous, ok := rebuildPreviousBase(apply)
	if !ok {
		return nil // The current base stays. A guessed one could make the next apply delete entries.
	}

	base, err := fsm.NewBase(fsm.Deployment{
		Stamp:      p.state.Index,
		FileDigest: previous.digest,
		File:       previous.entries,
		Dated:      previous.datedRows,
		Table:      tableAfterUndo,
		Deltas:     part.current.Base().Deltas(), // Earlier applies can still be undone.
	})
	if err != nil {
		return err
	}
	p.bases[part.name] = base
	p.dependOnBaseInputs(part.name) // The commit fails if the table or its base changes meanwhile.
	return nil
}

// plannedTable returns a table as the plan leaves it.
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
