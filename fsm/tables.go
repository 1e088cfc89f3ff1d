package fsm

// This file has the commands that manage a table, as opposed to its entries.

import (
	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// Create creates an empty table. A table that exists with the same type is kept as it is, or refused with MustNotExist.
type Create struct {
	Table        string
	Type         TableType     `json:",omitzero"`
	MustNotExist bool          `json:",omitzero"`
	Settings     dict.Settings `json:",omitzero"`
}

// A TableType is the type of a new table. It cannot be decoded if this program does not have the type: to refuse the
// command would not do, because a newer node creates the table.
type TableType string

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *TableType) UnmarshalText(text []byte) error {
	*t = TableType(text)
	return dict.CheckTableType(string(text))
}

func (c *Create) apply(b *batch) Result {
	if t := b.table(c.Table); t != nil {
		if c.MustNotExist || t.Type != string(c.Type) {
			return alreadyExists(c.Table, t)
		}
		return Result{}
	}
	typ := string(c.Type)
	if err := table.Check(c.Table, typ, c.Settings); err != nil {
		return refused(err)
	}
	b.replace(c.Table, nil, table.New(&packed.Table{}, typ, b.index, c.Settings))
	return Result{}
}

// Drop removes a table.
type Drop struct{ Table string }

func (c *Drop) apply(b *batch) Result {
	t := b.table(c.Table)
	if t == nil {
		return noTable(c.Table)
	}
	b.replace(c.Table, t, nil)
	return Result{}
}

// Rename gives a table another name. Its entries, settings and history stay.
type Rename struct{ Table, To string }

func (c *Rename) apply(b *batch) Result {
	t := b.table(c.Table)
	if t == nil {
		return noTable(c.Table)
	}
	if taken := b.table(c.To); taken != nil {
		return alreadyExists(c.To, taken)
	}
	if err := dict.CheckTableName(c.To); err != nil {
		return refused(err)
	}
	b.origin.Way = WayRename
	b.f.history.Rename(c.Table, c.To, t.Version, b.index)
	b.replace(c.Table, nil, nil)
	next := *t
	next.Version = b.index
	b.replace(c.To, t, &next)
	return Result{}
}

// Set changes the settings of a table.
type Set struct {
	Table  string
	Change dict.SettingsChange
}

func (c *Set) apply(b *batch) Result {
	t := b.table(c.Table)
	if t == nil {
		return noTable(c.Table)
	}
	settings := t.Settings.With(c.Change)
	if err := settings.Check(t.Type); err != nil {
		return refused(err)
	}
	if settings == t.Settings {
		return Result{}
	}
	if b.origin.Way == WayLimit {
		// The removals are spread over later commands, so an undo needs the previous version to find them all.
		b.recordWhole(c.Table, Record{Before: t})
	}
	next := *t
	next.Version = b.index
	next.Settings = settings
	table.ContinueOrder(&next, t)
	b.tables.Store(c.Table, &next)
	b.removeDue(c.Table)
	return Result{}
}
