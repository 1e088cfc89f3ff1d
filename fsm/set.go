package fsm

import (
	"postraft/dict"
	"postraft/fsm/internal/table"
)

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
