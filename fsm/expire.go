package fsm

import (
	"encoding/binary"
	"time"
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
	case e.order == nil || c.To < c.From:
		return Result{}
	case e.order.Clock != c.From:
		return Result{Status: Conflict}
	}
	if expireAfter := e.next.Settings.ExpireAfter; expireAfter > 0 {
		e.order.advanceClock(c.To, expireAfter)
	}
	b.removeDue(c.Table)
	return Result{}
}

// removeDue removes the entries of a table that are too old or too many, oldest write first. It stops when the command
// may not remove more.
func (b *batch) removeDue(table string) {
	if t := b.tables[table]; t == nil || t.cache == nil {
		return
	}
	e := b.edit(table)
	order, maxEntries := e.order, e.next.Settings.MaxEntries
	due, oldest := order.lastExpired(e.next.Settings.ExpireAfter), uint64(0)
	for ; b.removalsLeft > 0; b.removalsLeft-- {
		tooMany := maxEntries > 0 && int64(e.entries.Len()) > maxEntries
		if due == 0 && !tooMany {
			break
		}
		number, key, ok := order.newByNumber.First()
		if !ok {
			oldest = order.Last + 1
			break
		}
		oldest = binary.BigEndian.Uint64(number)
		if oldest > due && !tooMany {
			break
		}
		e.delete(key, WayExpiry)
		if oldest <= due {
			order.Expired++
		} else {
			order.Evicted++
		}
	}
	for len(order.Marks) > 0 && order.Marks[0].Number < oldest { // no entry is as old as the mark
		order.Marks = order.Marks[1:]
	}
}

// Overdue reports whether the table has entries to remove now, according to its clock.
func (t *Table) Overdue() bool {
	if t.cache == nil {
		return false
	}
	if t.Settings.MaxEntries > 0 && int64(t.Len()) > t.Settings.MaxEntries {
		return true
	}
	first, _, ok := t.cache.byNumber.Next(nil)
	return ok && binary.BigEndian.Uint64(first) <= t.cache.lastExpired(t.Settings.ExpireAfter)
}

// Clock returns how much time has passed since expire-after was set, as far as Expire commands have told.
func (t *Table) Clock() time.Duration {
	if t.cache == nil {
		return 0
	}
	return t.cache.Clock
}

// Aged reports whether an entry would stay longer if it was written again with the same value. It is false for a table without
// expire-after, and for an entry that is as good as new.
func (t *Table) Aged(key []byte) bool {
	if t.cache == nil || len(t.cache.Marks) == 0 {
		return false
	}
	n, ok := t.cache.byKey.Get(key)
	return ok && binary.BigEndian.Uint64(n) <= t.cache.Marks[len(t.cache.Marks)-1].Number
}
