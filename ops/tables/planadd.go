package tables

// This file has the three ways in which an operation adds the change of a table to its plan: as edits of some keys, as a whole new
// table, or as the new text of a pattern table.

import (
	"iter"

	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
)

// addEdit adds the change of some keys of a table, which must exist. changes must ascend by key, and be safe to iterate more than once.
//
// People are shown only the changes that have an effect, and normally only those are written. A cache is also sent a value that it already
// has, because writing it renews the entry.
func (p *Plan) addEdit(name string, changes iter.Seq[fsm.Change]) *TableChange {
	isWritten := changeset.IsEffective
	if p.Peek(name).Settings.IsCache() {
		isWritten = func(change fsm.Change) bool { return change.New != nil || changeset.IsEffective(change) }
	}
	table := &TableChange{
		Name:      name,
		plan:      p,
		changes:   changeset.Filter(changes, changeset.IsEffective),
		requested: changes,
		payload:   commit.Table{Name: name, Before: p.Peek(name), Action: fsm.ActionEdit, Writes: changeset.Filter(changes, isWritten)},
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addReplacement adds a change that makes a table equal to after. Nil stands for no table. It adds no dependency, so a caller
// that has derived after from the current table must do that.
func (p *Plan) addReplacement(name string, action fsm.Action, after *fsm.Table) *TableChange {
	before := p.Peek(name)
	table := &TableChange{
		Name:       name,
		Creates:    before == nil,
		Structural: true,
		plan:       p,
		changes:    changeset.Between(before, after),
		payload:    commit.Table{Name: name, Before: before, Action: action, After: after, Writes: changeset.None},
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addRules adds a change that gives a pattern table the text of after, and then writes some items. The commit depends on the current text.
func (p *Plan) addRules(name string, after *fsm.Table, itemWrites iter.Seq[fsm.Change]) *TableChange {
	table := p.addReplacement(name, fsm.ActionText, after)
	table.payload.Writes = itemWrites
	p.dependOnText(name)
	return table
}
