package commit

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// This file decides in which form a change goes into the log.
//
// A change is committed on the condition that what it has read is unchanged. There are two kinds of condition:
//
//   - A wide one requires the version of a table, so any write to that table causes a conflict.
//   - A narrow one requires only a part, such as the permanent values. An import then succeeds although fail2ban keeps adding bans.
//
// Only an fsm.Commit can express narrow conditions. The simpler forms cost less, so a change takes one of them, unless it needs an
// fsm.Commit or would keep conflicting without one.
//
// Invariant: a condition is widened, but never dropped. That is always correct, at the price of needless conflicts.

// A form is a way to send a change to the state machine.
//
//	form            conditions
//	formCommand     versions of tables
//	formWrite       versions of tables
//	formWhole       versions of tables
//	formDifference  the version of its table
//	formEdit        versions of tables, and items of keys
//	formCommit      those, permanent values, and rules
type form int

const (
	formCommand    form = iota // the change's own command, such as a rename
	formWrite                  // one bare value, in a log entry that it can share with other writers
	formWhole                  // all entries of the tables, with an fsm.StageCommit
	formDifference             // the changed keys of one table, with an fsm.StageCommit
	formEdit                   // the changed keys of several tables, with an fsm.StageEdit
	formCommit                 // anything, with an fsm.Commit
)

// chooseForm returns the form of the change, and widens the conditions that this form cannot express.
func (c *Change) chooseForm() form {
	c.arrangeReadTables()
	if c.prefersFormCommit() {
		return formCommit
	}

	for _, table := range c.Tables {
		if c.hasNarrowConditions(table) {
			c.Dependencies.On(table.Name).WholeTable = true
		}
	}
	return c.simpleForm()
}

// arrangeReadTables deals with the tables that the change only reads. A narrow condition is possible only on a table that is staged. So a
// busy table is staged with an empty edit, and any other must keep its version.
func (c *Change) arrangeReadTables() {
	// A pattern table with an empty edit is only read, too.
	c.Tables = slices.DeleteFunc(c.Tables, func(table *Table) bool {
		return table.Before != nil && dict.IsPattern(table.Before.Type) && !table.HasWork()
	})
	isStaged := map[string]bool{}
	for _, table := range c.Tables {
		isStaged[table.Name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(c.Dependencies)) {
		if isStaged[name] {
			continue
		}
		read := &Table{Name: name, Before: c.table(name), Writes: changeset.None}
		if c.hasNarrowConditions(read) && c.isBusy(read) {
			c.Tables = append(c.Tables, read)
		} else {
			c.Dependencies.On(name).WholeTable = true
		}
	}
}

// isBusy reports whether temporary values, such as bans, are likely to change the version of a table before the commit. A bulk change
// assumes that only after a conflict, because a condition for each of its keys costs more than a second attempt.
func (c *Change) isBusy(t *Table) bool {
	if !t.Before.HasMetadata() {
		return false
	}
	if c.IsContended {
		return true
	}
	return t.Before.TemporaryLen() > 0 && !t.IsBulk
}

// prefersFormCommit reports whether the change cannot do without an fsm.Commit, or is likely to fail without one.
func (c *Change) prefersFormCommit() bool {
	switch {
	case c.Command != nil, c.isBlindWrite(), c.DropsOthers:
		return false // Each of these has a form of its own; see simpleForm.
	case c.mixesActions(), c.dropsTable():
		return true
	default:
		return slices.ContainsFunc(c.Tables, c.hasNarrowConditions) && c.wideConditionsCouldStarve()
	}
}

// simpleForm returns the form for a change that has no narrow conditions and drops no single table.
func (c *Change) simpleForm() form {
	if c.Command != nil {
		return formCommand
	}
	if c.isBlindWrite() {
		return formWrite
	}
	if c.DropsOthers || slices.ContainsFunc(c.Tables, func(table *Table) bool { return table.Action != fsm.ActionEdit }) {
		return formWhole
	}
	// The history shows a difference as one import. For a command it must instead say that the keys were changed together.
	if c.isDifference() && c.Way != fsm.WayCommand {
		return formDifference
	}
	return formEdit
}

// isBlindWrite reports whether the change writes one value, whatever the key has.
func (c *Change) isBlindWrite() bool {
	return len(c.Tables) == 1 && c.Tables[0].IsBlind && len(c.Dependencies.On(c.Tables[0].Name).Keys) == 0
}

// isDifference reports whether the change edits one known version of one hash table.
func (c *Change) isDifference() bool {
	if len(c.Tables) != 1 || c.Tables[0].Action != fsm.ActionEdit {
		return false
	}
	table := c.Tables[0]
	return c.Dependencies.On(table.Name).WholeTable && table.Before.Type == dict.TypeHash
}

// wideConditionsCouldStarve reports whether writers that do not concern the change are likely to change the versions of its tables.
func (c *Change) wideConditionsCouldStarve() bool {
	for _, table := range c.Tables {
		if c.isBusy(table) {
			return true
		}
		// A conflict has shown that there are other writers. Only an fsm.Commit adds items to a whole table without a wide condition.
		if c.IsContended && table.Action != fsm.ActionEdit && changeset.HasAny(table.Writes) {
			return true
		}
	}
	return false
}

func (c *Change) dropsTable() bool {
	return slices.ContainsFunc(c.Tables, func(table *Table) bool { return table.Action == fsm.ActionDrop })
}

func (c *Change) mixesActions() bool {
	return slices.ContainsFunc(c.Tables, func(table *Table) bool { return table.Action != c.Tables[0].Action })
}

// hasNarrowConditions reports whether the change has a condition that only an fsm.Commit can express.
func (c *Change) hasNarrowConditions(t *Table) bool {
	dependency := c.Dependencies.On(t.Name)
	switch {
	case dependency.WholeTable:
		return false
	case dependency.Permanent, dependency.Text, dependency.Base:
		return true
	case t.Action == fsm.ActionEdit:
		return false // An fsm.StageEdit has conditions on keys too.
	default:
		return len(dependency.Keys) > 0 || changeset.HasAny(t.Writes)
	}
}
