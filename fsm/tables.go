package fsm

// This file has the commands that create, drop, rename and configure a table. Every node applies them in the same order.
//
// A table is immutable, so a command makes a new version of it. The number of that version is b.index, the command's index in the Raft
// log. batch.replace(name, old, new) publishes the new version, and saves the old one in the history, from which an undo restores it.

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

// A TableType is the type of a new table, such as "cidr". Decoding an unknown type fails, which stops this node. Otherwise it would carry
// on without a table that the nodes of a newer release have.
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
	b.replace(c.Table, nil, nil) // The history has moved with the table, so the old name keeps no previous version.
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

	// Settings are not part of the history, so this command does not use batch.replace. But a limit, such as max-entries, deletes entries,
	// and an undo must bring those back. The sender marks such a command with WayLimit.
	setsLimit := b.origin.Way == WayLimit
	if setsLimit {
		b.recordWhole(c.Table, Record{Before: t})
	}

	next := *t
	next.Version = b.index
	next.Settings = settings
	table.ContinueWriteOrder(&next, t) // A limit deletes the oldest entries first.
	b.tables.Store(c.Table, &next)
	b.enforceLimits(c.Table)
	return Result{}
}
