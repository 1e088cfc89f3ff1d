package tables

// Each table stores its last applied file as its base, and the next apply deploys only what differs from that base. So the undo of an apply
// must restore the previous base too. For example:
//
//	                          base   table
//	an apply deploys bob      bob    bob
//	the undo restores ann     ann    ann     With bob still in the base, ann would look like somebody's put, which every apply keeps.
//	the same file is applied  bob    bob
//
// For each table of the apply, this file takes three steps:
//
//  1. Find the fsm.BaseDelta that the apply has stored (applynextbase.go).
//  2. Take the changes of the apply, as the history has them, out of the current base.
//  3. Write the delta over the result. It corrects the keys in which the table had differed from its base before the apply.
//
// Invariant: an entry that no file has deployed never enters a base, because the next apply would delete it. So a table whose previous base
// cannot be rebuilt exactly keeps its current one.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// restoreBases adds the previous bases to the planned undo of an apply. parts has what the apply has done to each table that it has changed.
func (op *UndoChange) restoreBases(p *Plan, parts []tablePart) error {
	stamp := stampOfApply(parts, op.Index)

	// Every table is a candidate, because an apply changes only the base if the table already has the new values of the file.
	for name, table := range p.state.Each() {
		delta, isPartOfApply := findDelta(table, stamp)
		if !isPartOfApply {
			continue
		}
		if op.Guard.Table(name) != nil {
			continue // The caller has no right to change this table.
		}
		part, isChanged := partOf(parts, name)
		if !isChanged {
			part = tablePart{name: name, current: table}
		}
		if err := p.restoreBase(part, delta); err != nil {
			return err
		}
	}
	return nil
}

// stampOfApply returns the stamp with which the apply at a Raft index has marked its deltas. A stamp is the index at which an apply was
// planned, so it is the highest one below the index of the commit.
func stampOfApply(parts []tablePart, commitIndex uint64) uint64 {
	var stamp uint64
	for _, part := range parts {
		for _, delta := range deltasBefore(part.current, commitIndex) {
			stamp = max(stamp, delta.Stamp)
		}
	}
	return stamp
}

func findDelta(table *fsm.Table, stamp uint64) (delta fsm.BaseDelta, found bool) {
	deltas := table.Base().Deltas()
	position := slices.IndexFunc(deltas, func(delta fsm.BaseDelta) bool { return delta.Stamp == stamp })
	if position < 0 {
		return fsm.BaseDelta{}, false
	}
	return deltas[position], true
}

// restoreBase adds the previous base of one table to the plan.
func (p *Plan) restoreBase(part tablePart, delta fsm.BaseDelta) error {
	tableAfterUndo := p.plannedTable(part.name)
	if tableAfterUndo == nil {
		return nil // The undo drops the table, and its base with it.
	}
	previousFile := p.baseWithoutApply(part, delta)
	if previousFile == nil {
		return nil // See the invariant.
	}

	currentBase := part.current.Base()
	fileDigest := currentBase.FileDigest()
	if isLastAppliedFile(part.current, delta) {
		fileDigest = delta.PreviousDigest
	}
	restored, err := fsm.NewBase(fsm.Deployment{
		Stamp:      p.state.Index,
		FileDigest: fileDigest,
		File:       previousFile.WithPermanentItems(delta.PermanentItems),
		Dated:      previousDatedRows(currentBase, delta),
		Table:      tableAfterUndo,
		Deltas:     currentBase.Deltas(),
	})
	if err != nil {
		return err
	}
	p.bases[part.name] = restored
	p.dependOnBaseInputs(part.name)
	return nil
}

// isLastAppliedFile reports whether no other file has been applied to a table since the apply that has stored a delta.
func isLastAppliedFile(table *fsm.Table, delta fsm.BaseDelta) bool {
	return table.Base().FileDigest() == delta.FileDigest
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

// baseWithoutApply returns the entries of a table's base without the changes of one apply, or nil if they cannot be rebuilt.
func (p *Plan) baseWithoutApply(part tablePart, delta fsm.BaseDelta) *fsm.Table {
	if part.current.Type == dict.TypeHash {
		return hashBaseWithoutApply(part)
	}

	// The keys of a pattern table are line numbers, so it can only be reverted as a whole, which would lose the changes of a later apply.
	if !isLastAppliedFile(part.current, delta) {
		return nil
	}
	hasApplyChangedTable := len(part.records) > 0
	if hasApplyChangedTable {
		return part.before
	}
	tableAtApply, _ := p.node.FSM().History().At(p.state, part.name, delta.Stamp) // It is nil if the history no longer has it.
	return tableAtApply
}

// hashBaseWithoutApply reverts the changes of one apply key by key. It skips the keys that a later apply has changed again.
func hashBaseWithoutApply(part tablePart) *fsm.Table {
	base := part.current.Deployed().EditItems()
	for change := range part.changes() {
		item := base.Item(change.Key)
		if samePermanent(item, change.NewItem()) {
			item.Permanent = change.OldItem().Permanent
			base.Set(change.Key, item)
		}
	}
	return base.Table()
}

// previousDatedRows returns the lines with an expiry date that a base had before an apply, by key.
func previousDatedRows(base *fsm.Base, delta fsm.BaseDelta) map[string]dict.Item {
	rows := storedDatedRows(base)
	maps.Copy(rows, delta.DatedRows)
	maps.DeleteFunc(rows, func(_ string, row dict.Item) bool { return !row.IsTemporary() }) // The apply had added these.
	return rows
}
