package fsm

import (
	"time"

	"postraft/fsm/internal/table"
)

// maxRemovals is how many entries one command may remove because of expire-after or max-entries, besides one for each
// entry that it writes. More would delay the writes of a mail system too long. The leader sends further Expire commands
// for the rest.
const maxRemovals = 1024

// Expire sets the clock of a table from From to To. Entries that are then too old or too many are removed. If the clock
// does not show From, the command does nothing, so that no time is counted twice.
type Expire struct {
	Table    string
	From, To time.Duration
}

func (c *Expire) apply(b *batch) Result {
	e := b.edit(c.Table)
	switch {
	case e == nil:
		return noTable(c.Table)
	case e.Order() == nil || c.To < c.From:
		return Result{}
	case e.Order().Clock() != c.From:
		return Result{Status: Conflict}
	}
	if expireAfter := e.Settings().ExpireAfter; expireAfter > 0 {
		e.Order().AdvanceClock(c.To, expireAfter)
	}
	b.enforceLimits(c.Table)
	return Result{}
}

// enforceLimits removes the entries of a table that are too old or too many, oldest write first. It stops when the command
// may not remove more.
func (b *batch) enforceLimits(name string) {
	if t := b.tables.Table(name); t == nil || table.Order(t) == nil {
		return
	}
	e := b.edit(name)
	removed := e.Order().RemoveDue(e.Settings(), b.removalsLeft, func(key []byte) {
		e.record(e.Delete(key), WayExpiry)
	})
	b.removalsLeft -= removed
}
