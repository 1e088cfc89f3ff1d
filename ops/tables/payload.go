package tables

import (
	"iter"

	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file has the functions with which an operation adds a table to its plan.

// A payload is what the commit sends for one table. The state machine first carries out action, and then stores itemWrites.
//
//	action                                    takes its entries from   itemWrites holds
//	ActionEdit                                nowhere                  all keys that are written
//	ActionImport, ActionText, ActionRestore   after                    the items that are written on top, such as notes
//	ActionMerge                               merged                   the same
//	ActionDrop                                nowhere                  nothing
type payload struct {
	action     fsm.Action
	itemWrites iter.Seq[fsm.Change]
	merged     *packed.Table

	// after is the resulting table, or nil if there will be none. An edit may leave it nil, and TableChange.After then builds it.
	after *fsm.Table

	// isBlind is true for an edit of one value that says nothing about its note or expiry. It is sent without a condition, so
	// concurrent writers of that key do not conflict.
	isBlind bool
}

// addEdit adds the change of some keys of a table, which must exist. changes must ascend by key, and be safe to iterate more than once.
//
// People are shown only the changes that have an effect, and normally only those are written. A cache is also sent a value that it already
// has, because writing it renews the entry.
func (p *Plan) addEdit(name string, changes iter.Seq[fsm.Change]) *TableChange {
	isWritten := isEffective
	if p.Peek(name).Settings.IsCache() {
		isWritten = func(change fsm.Change) bool { return change.New != nil || isEffective(change) }
	}
	table := &TableChange{
		Name:    name,
		plan:    p,
		changes: filter(changes, isEffective),
		payload: payload{action: fsm.ActionEdit, itemWrites: filter(changes, isWritten)},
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
		changes:    changesBetween(before, after),
		payload:    payload{action: action, after: after, itemWrites: noChanges},
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addRules adds a change that gives a pattern table the text of after, and then writes some items. The commit depends on the current text.
func (p *Plan) addRules(name string, after *fsm.Table, itemWrites iter.Seq[fsm.Change]) *TableChange {
	table := p.addReplacement(name, fsm.ActionText, after)
	table.payload.itemWrites = itemWrites
	p.dependOnText(name)
	return table
}
