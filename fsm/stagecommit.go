package fsm

import (
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// maxDifference is the largest number of entries that a StageCommit with IfVersion changes one by one. With more it
// replaces the whole table. The two leave the entries of a table with max-entries or expire-after in a different order,
// so all nodes must use the same number.
const maxDifference = 1 << 16

// A StageCommit ends an import in the form of the lowest command level, which a stored log may have. It puts all tables of a stage
// (stage.go) in place at once, or none. An existing table must have the same type, and keeps its settings. Its entries are replaced; with
// Merge they are kept, and those of the stage are added. Staged entries are permanent values, so the table keeps its temporary ones and its
// notes; see Table.Reimported.
//
// With Restore each table gets exactly the content, the type and the settings of the stage. DropOthers also drops every table that is not in
// the stage.
//
// With IfVersion the stage changes one table. The first staged table holds the entries to add. The second one, if there is
// one, holds the keys to remove. For a pattern table and with Restore, the first one holds all entries. If the table does not
// have the version IfVersion, nothing is changed and the stage is kept.
type StageCommit struct {
	ID         ID
	Merge      bool   `json:",omitzero"`
	Restore    bool   `json:",omitzero"`
	DropOthers bool   `json:",omitzero"`
	IfVersion  uint64 `json:",omitzero"`

	// CheckedVersion is the version of the table, 0 for none, for which the sender has checked that the import does not
	// remove more entries than max-removal allows. If the table has changed since, applying the commit checks again.
	// Nil means that the import may remove any number of entries.
	CheckedVersion *uint64 `json:",omitempty"`

	// MustNotExist makes it a Conflict if one of the tables exists.
	MustNotExist bool `json:",omitzero"`
}

func (c *StageCommit) apply(b *batch) Result {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	staged, items := stage.split()
	for _, part := range staged {
		if result := c.check(b.table(part.name), part, items[part.name]); result.Status != Applied {
			return result
		}
	}

	var result Result
	if len(staged) > 0 && b.table(staged[0].name) != nil {
		result.PreviousVersion = b.table(staged[0].name).Version
	}
	delete(b.f.stages, c.ID)
	b.withStagedBases(stage, func() {
		if c.isDifference(staged) {
			b.importDifference(staged, items[staged[0].name])
		} else {
			c.installAll(b, staged, items)
		}
	})
	return result
}

// check returns why a part of the stage cannot be applied to its table, which may be nil. The status is Applied if it can.
func (c *StageCommit) check(t *Table, part stagedTable, items *packed.Table) Result {
	if err := table.CheckItems(part.typ, items); err != nil {
		return refused(err)
	}
	switch {
	case c.MustNotExist && t != nil:
		return Result{Status: Conflict}
	case c.IfVersion != 0 && (t == nil || t.Version != c.IfVersion):
		return Result{Status: Conflict}
	case t != nil && t.Type != part.typ && !c.Restore:
		return alreadyExists(part.name, t)
	}
	return checkRemoval(t, part, c.CheckedVersion)
}

// isDifference reports whether the stage holds the entries to add and the keys to remove, instead of whole tables.
func (c *StageCommit) isDifference(staged []stagedTable) bool {
	hasPatterns := slices.ContainsFunc(staged, func(part stagedTable) bool { return dict.IsPattern(part.typ) })
	return c.IfVersion != 0 && !c.Restore && len(staged) > 0 && !hasPatterns
}

func (c *StageCommit) installAll(b *batch, staged []stagedTable, items map[string]*packed.Table) {
	action := ActionImport
	if c.Restore {
		action = ActionRestore
	} else if c.Merge {
		action = ActionMerge
	}
	dropped := map[string]bool{}
	if c.DropOthers {
		for name := range b.tables.Names() {
			dropped[name] = true
		}
	}
	for _, part := range staged {
		delete(dropped, part.name)
	}

	b.together = uint32(len(staged) + len(dropped))
	for _, part := range staged {
		b.install(action, part, items[part.name])
	}
	for name := range dropped {
		b.replace(name, b.table(name), nil)
	}
}

// importDifference applies a stage for which isDifference holds. items may be nil.
func (b *batch) importDifference(staged []stagedTable, items *packed.Table) {
	edit := table.KeyEdit{
		Written: staged[0].blocks.Table(),
		Removed: &packed.Table{},
		Items:   items,
		Scope:   table.PermanentOnly,
	}
	if len(staged) > 1 {
		edit.Removed = staged[1].blocks.Table()
	}
	if edit.Len() > maxDifference {
		b.editAsWhole(staged[0].name, edit)
	} else {
		b.editKeys(staged[0].name, edit)
	}
}
