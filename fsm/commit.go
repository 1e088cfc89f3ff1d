package fsm

import (
	"bytes"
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
// and those of the stage are added.
//
// With Restore each table gets the type and the settings of the stage. DropOthers also drops every table that is not in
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
	whole := c.IfVersion == 0 || c.Restore || len(stage.tables) == 0
	for i, s := range stage.tables {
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
	if !whole {
		c.applyDifference(b, stage.tables)
		return r
	}
	delete(b.f.stages, c.ID)
	others := map[string]*Table{}
	if c.DropOthers {
		others = maps.Clone(b.tables)
	}
	for _, s := range stage.tables {
		delete(others, s.name)
	}
	b.together = uint32(len(stage.tables) + len(others))
	for _, s := range stage.tables {
		t, entries, settings := b.table(s.name), s.blocks.Table(), s.settings
		if t != nil && c.Merge {
			entries = merge(t.Table, entries)
		}
		if t != nil && !c.Restore {
			settings = t.Settings
		}
		b.replace(s.name, t, newTable(entries, s.typ, b.index, settings))
	}
	for name := range others {
		b.replace(name, b.table(name), nil)
	}
	return r
}

// applyDifference applies a StageCommit with IfVersion to a table of fixed keys.
func (c *StageCommit) applyDifference(b *batch, staged []stagedTable) {
	delete(b.f.stages, c.ID)
	added, removed := staged[0].blocks.Table(), &packed.Table{}
	if len(staged) > 1 {
		removed = staged[1].blocks.Table()
	}
	b.changeEntries(staged[0].name, added, removed, added.Len()+removed.Len() > maxDifference)
}

// changeEntries writes and deletes entries of a hash table. With whole, it replaces the table by the result. The history then
// has one record for all changes, as it has when single records would be too large.
func (b *batch) changeEntries(name string, added, removed *packed.Table, whole bool) {
	if whole {
		t := b.table(name)
		e := merge(t.Table, added).Edit()
		for key := range removed.All() {
			e.Delete(key)
		}
		b.replace(name, t, newTable(e.Table(), t.Type, b.index, t.Settings))
		return
	}
	previous := b.table(name)
	if recordsSize(previous, added, removed) > b.f.history.maxEntryRecords() {
		// The entries still change one by one, because their order in a cache is replicated state.
		b.recordWhole(name, previous, false)
		b.unrecorded = true
		defer func() { b.unrecorded = false }()
	}
	for key := range removed.All() { // before the updates, which could otherwise exceed max-entries and remove other entries
		b.applyOp(&Op{Kind: OpDelete, Way: b.origin.Way, Table: name, Key: key})
	}
	for key, value := range added.All() {
		b.applyOp(&Op{Kind: OpUpdate, Way: b.origin.Way, Table: name, Key: key, Value: value})
	}
}

// recordsSize estimates how many bytes the history needs for the single changes that added and removed make to t.
func recordsSize(t *Table, added, removed *packed.Table) int64 {
	size := int64(0)
	for key := range removed.After(nil) {
		old, found := t.Get(key)
		if found {
			size += int64(recordOverhead + len(key) + len(old))
		}
	}
	for key, value := range added.After(nil) {
		old, found := t.Get(key)
		if !found || !bytes.Equal(old, value) {
			size += int64(recordOverhead + len(key) + len(old) + len(value))
		}
	}
	return size
}
