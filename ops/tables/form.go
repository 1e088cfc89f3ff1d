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
type form int

const (
	formCommand    form = iota // the plan's own command, such as a rename
	formWrite                  // one bare value, in a log entry that it can share with other writers
	formWhole                  // all entries of the tables, with an fsm.StageCommit
	formDifference             // the changed keys of one table, with an fsm.StageCommit
	formEdit                   // the changed keys of several tables, with an fsm.StageEdit
	formCommit                 // anything, with an fsm.Commit
)

// settleConditions widens the conditions of the plan wherever the narrow ones are not worth an fsm.Commit, or no form has them.
func (p *Plan) settleConditions() {
	for name, dependency := range p.dependencies {
		isWritten := slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.Name == name })
		if !isWritten {
			dependency.wholeTable = true
		}
	}

	keepsNarrow := p.command == nil && !p.isBlindWrite() && (p.needsCommitCommand() || p.wideConditionsCouldStarve())
	if keepsNarrow {
		return
	}
	for _, table := range p.Tables {
		if table.hasNarrowConditions() {
			p.Read(table.Name)
		}
	}
}

// form returns the form for the plan with its current conditions. It changes nothing.
func (p *Plan) form() form {
	fitsOlderForm := !p.needsCommitCommand() && !slices.ContainsFunc(p.Tables, (*TableChange).hasNarrowConditions)
	switch {
	case p.command != nil:
		return formCommand
	case p.isBlindWrite():
		return formWrite
	case p.dropsOthers, fitsOlderForm && p.Tables[0].action != fsm.ActionEdit:
		return formWhole
	case p.isDifference() && p.way != fsm.WayCommand:
		return formDifference
	case fitsOlderForm:
		return formEdit
	default:
		return formCommit
	}
}

// oldestForm returns the staged form that most releases can apply. The plan must depend on the whole of its tables, and drop none.
func (p *Plan) oldestForm() form {
	switch {
	case p.isDifference() && count(p.Tables[0].writtenKeys).total() == 1:
		// The history of a difference does not say that several entries belong to one command, which an undo needs to know.
		return formDifference
	case p.mixesActions():
		return formWhole
	default:
		return p.form()
	}
}

// isBlindWrite reports whether the plan writes one value, whatever the key has.
func (p *Plan) isBlindWrite() bool {
	return len(p.Tables) == 1 && p.Tables[0].isBlind && len(p.dependencyOn(p.Tables[0].Name).keys) == 0
}

// isDifference reports whether the plan edits one known version of one hash table.
func (p *Plan) isDifference() bool {
	table := p.Tables[0]
	if len(p.Tables) > 1 || table.action != fsm.ActionEdit {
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
		if p.attempt == afterConflict && table.action != fsm.ActionEdit && hasAny(table.writtenKeys) {
			return true
		}
	}
	return false
}

// needsCommitCommand reports whether the actions of the plan call for an fsm.Commit, whatever its conditions are.
func (p *Plan) needsCommitCommand() bool {
	return p.mixesActions() || p.dropsTable()
}

func (p *Plan) dropsTable() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.action == fsm.ActionDrop })
}

func (p *Plan) mixesActions() bool {
	return slices.ContainsFunc(p.Tables, func(table *TableChange) bool { return table.action != p.Tables[0].action })
}

// hasNarrowConditions reports whether the change has a condition that only an fsm.Commit can express.
func (t *TableChange) hasNarrowConditions() bool {
	dependency := t.plan.dependencyOn(t.Name)
	switch {
	case dependency.wholeTable:
		return false
	case dependency.permanent, dependency.text:
		return true
	case t.action == fsm.ActionEdit:
		return false // An fsm.StageEdit has conditions on keys too.
	default:
		return len(dependency.keys) > 0 || hasAny(t.writtenKeys)
	}
}
