package fsm

import (
	"maps"

	"postraft/dict"
	"postraft/fsm/packed"
)

// maxDifference is the largest number of entries that a StageCommit with IfVersion changes one by one. With more it
// replaces the whole table. The two leave the entries of a table with max-entries or expire-after in a different order,
// so all nodes must use the same number.
const maxDifference = 1 << 16

// A StageCommit ends an import: it puts all tables of a stage (stage.go) in place at once, or none.
// An existing table must have the same type, and keeps its settings. Its entries are replaced; with Merge they are kept,
// and those of the stage are added. Staged entries are permanent values, so the table keeps its temporary ones and its notes; see
// Table.Reimported.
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

func (c *StageCommit) apply(b *batch) (r Result) {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	staged, items := stage.split()
	whole := c.IfVersion == 0 || c.Restore || len(staged) == 0
	for i, s := range staged {
		if err := checkItems(s.typ, items[s.name]); err != nil {
			return refused(err)
		}
		whole = whole || dict.IsPattern(s.typ)
		t := b.table(s.name)
		if c.MustNotExist && t != nil || c.IfVersion != 0 && (t == nil || t.Version != c.IfVersion) {
			return Result{Status: Conflict}
		}
		if t == nil {
			continue
		}
		if i == 0 {
			r.PreviousVersion = t.Version
		}
		if t.Type != s.typ && !c.Restore {
			return exists(s.name, t)
		}
		if c.CheckedVersion != nil && t.Version != *c.CheckedVersion {
			if why := t.Settings.TooMuchRemoved(t.CountRemoved(s.blocks.Table())); why != "" {
				return Result{Status: TooMuch, Text: why}
			}
		}
	}
	delete(b.f.stages, c.ID)
	if !whole {
		b.importDifference(staged, items[staged[0].name])
		return r
	}
	others := map[string]*Table{}
	if c.DropOthers {
		others = maps.Clone(b.tables)
	}
	for _, s := range staged {
		delete(others, s.name)
	}
	b.together = uint32(len(staged) + len(others))
	for _, s := range staged {
		t := b.table(s.name)
		next := c.nextVersion(t, s).withItems(items[s.name])
		next.Version = b.index
		b.replace(s.name, t, next)
	}
	for name := range others {
		b.replace(name, b.table(name), nil)
	}
	return r
}

// nextVersion returns the table that replaces t, which may be nil.
func (c *StageCommit) nextVersion(t *Table, staged stagedTable) *Table {
	entries := staged.blocks.Table()
	if t != nil && c.Merge {
		entries = merge(t.Permanent(), entries)
	}
	if t == nil || c.Restore {
		return newTable(entries, staged.typ, 0, staged.settings)
	}
	return t.Reimported(entries)
}

// importDifference applies a StageCommit with IfVersion to a table of fixed keys. items may be nil.
func (b *batch) importDifference(staged []stagedTable, items *packed.Table) {
	changes := entryChanges{
		table:    staged[0].name,
		added:    staged[0].blocks.Table(),
		removed:  &packed.Table{},
		items:    items,
		isImport: true,
	}
	if len(staged) > 1 {
		changes.removed = staged[1].blocks.Table()
	}
	b.changeEntries(changes, changes.len() > maxDifference)
}
