package tables

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// This file decides in which form a plan goes into the log.
//
// An fsm.Commit can express every plan with its exact conditions. But once one is in the log, earlier releases cannot read that log, and a
// cluster that still has such a node refuses it. So a plan takes an older form if that has the same effect. Their main condition is
// the version of a table. Replacing a narrow condition by that wide one is always correct, at the price of needless conflicts.

// A form is a way to send a plan to the state machine.
//
//	form            conditions                                  applied by
//	formCommand     versions of tables                          the release that has introduced the command
//	formWrite       versions of tables                          every release
//	formWhole       versions of tables                          every release
//	formDifference  the version of its table                    every release
//	formEdit        versions of tables, and items of keys       1.1.0 and later
//	formCommit      those, permanent values, and rules          1.2.0 and later
type form int

const (
	formCommand    form = iota // the plan's own command, such as a rename
	formWrite                  // one bare value, in a log entry that it can share with other writers
	formWhole                  // all entries of the tables, with an fsm.StageCommit
	formDifference             // the changed keys of one table, with an fsm.StageCommit
	formEdit                   // the changed keys of several tables, with an fsm.StageEdit
	formCommit                 // anything, with an fsm.Commit
)

// chooseForm returns the form of the plan, and widens the conditions that this form cannot express.
func (p *Plan) chooseForm() form {
	// No form has narrow conditions on a table that it does not write.
	for name := range p.dependencies {
		if !slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.Name == name }) {
			p.dependOnWholeTable(name)
		}
	}
	if p.command == nil && !p.isBlindWrite() && !p.dropsOthers && p.isWorthCommitCommand() {
		return formCommit
	}

	for _, table := range p.Tables {
		if table.hasNarrowConditions() {
			p.dependOnWholeTable(table.Name)
		}
	}
	return p.olderForm()
}

// isWorthCommitCommand reports whether the plan cannot do without an fsm.Commit, or is likely to fail without one.
func (p *Plan) isWorthCommitCommand() bool {
	if p.mixesActions() || p.dropsTable() {
		return true
	}
	return slices.ContainsFunc(p.Tables, (*TableChange).hasNarrowConditions) && p.wideConditionsCouldStarve()
}

// olderForm returns the form for a plan that has no narrow conditions and drops no single table.
func (p *Plan) olderForm() form {
	if p.command != nil {
		return formCommand
	}
	if p.isBlindWrite() {
		return formWrite
	}
	if p.dropsOthers || p.mixesActions() || p.Tables[0].payload.action != fsm.ActionEdit {
		return formWhole
	}
	// The history shows a difference as one import. For a command it must instead say that the keys were changed together.
	if p.isDifference() && p.way != fsm.WayCommand {
		return formDifference
	}
	return formEdit
}

// fallBackToOldestForm returns the staged form that most releases can apply, and makes the plan depend on the whole of its tables.
func (p *Plan) fallBackToOldestForm() form {
	for _, table := range p.Tables {
		p.dependOnWholeTable(table.Name)
	}
	if p.isDifference() && count(p.Tables[0].payload.itemWrites).total() == 1 {
		return formDifference
	}
	return p.olderForm()
}

// isBlindWrite reports whether the plan writes one value, whatever the key has.
func (p *Plan) isBlindWrite() bool {
	return len(p.Tables) == 1 && p.Tables[0].payload.isBlind && len(p.dependencyOn(p.Tables[0].Name).keys) == 0
}

// isDifference reports whether the plan edits one known version of one hash table.
func (p *Plan) isDifference() bool {
	table := p.Tables[0]
	if len(p.Tables) > 1 || table.payload.action != fsm.ActionEdit {
		return false
	}
	return p.dependencyOn(table.Name).wholeTable && p.Peek(table.Name).Type == dict.TypeHash
}

// wideConditionsCouldStarve reports whether writers that do not concern the plan are likely to change the versions of its tables.
func (p *Plan) wideConditionsCouldStarve() bool {
	for _, table := range p.Tables {
		// Temporary values, such as bans, come and go without touching the permanent ones.
		if p.Peek(table.Name).HasMetadata() {
			return true
		}
		// A conflict has shown that there are other writers. Only an fsm.Commit adds items to a whole table without a wide condition.
		if p.attempt == afterConflict && table.payload.action != fsm.ActionEdit && hasAny(table.payload.itemWrites) {
			return true
		}
	}
	return false
}

func (p *Plan) dropsTable() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.payload.action == fsm.ActionDrop })
}

func (p *Plan) mixesActions() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.payload.action != p.Tables[0].payload.action })
}

// hasNarrowConditions reports whether the change has a condition that only an fsm.Commit can express.
func (t *TableChange) hasNarrowConditions() bool {
	dependency := t.plan.dependencyOn(t.Name)
	switch {
	case dependency.wholeTable:
		return false
	case dependency.permanent, dependency.text:
		return true
	case t.payload.action == fsm.ActionEdit:
		return false // An fsm.StageEdit has conditions on keys too.
	default:
		return len(dependency.keys) > 0 || hasAny(t.payload.itemWrites)
	}
}
