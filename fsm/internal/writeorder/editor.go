package writeorder

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// marksPerExpiry is the precision of an entry's age: one part in so many of expire-after.
const marksPerExpiry = 64

// An Editor makes the next version of an Order. Nil stands for a table that is not a cache: Order, Record and RecordWrite then do nothing.
type Editor struct {
	byNumber *packed.Editor
	byKey    *packed.Editor
	counters Counters
}

// Edit returns an Editor, or nil if o is nil.
func (o *Order) Edit() *Editor {
	if o == nil {
		return nil
	}
	return &Editor{byNumber: o.byNumber.Edit(), byKey: o.byKey.Edit(), counters: o.Counters}
}

// Order returns the edited order. The Editor must not be used after that.
func (e *Editor) Order() *Order {
	if e == nil {
		return nil
	}
	return &Order{byNumber: e.byNumber.Table(), byKey: e.byKey.Table(), Counters: e.counters}
}

// Record gives the next number to an entry that is written, and forgets one that is deleted.
func (e *Editor) Record(change diff.Change) {
	switch {
	case e == nil:
	case change.New == nil:
		e.forget(change.Key)
	default:
		e.RecordWrite(change.Key)
	}
}

// RecordWrite gives the next number to an entry.
func (e *Editor) RecordWrite(key []byte) {
	if e == nil {
		return
	}
	e.forget(key)
	e.counters.Last++
	number := encodeNumber(e.counters.Last)
	e.byNumber.Put(number, key)
	e.byKey.Put(key, number)
}

func (e *Editor) forget(key []byte) {
	if number, ok := e.byKey.Get(key); ok {
		e.byNumber.Delete(number)
		e.byKey.Delete(key)
	}
}

// Clock returns the current Counters.Clock.
func (e *Editor) Clock() time.Duration { return e.counters.Clock }

// AdvanceClock sets the clock, and marks the writes so far. If the clock does not move, it adds no mark: the newest
// writes may have happened after the clock was set.
func (e *Editor) AdvanceClock(to, expireAfter time.Duration) {
	c := &e.counters
	if to == c.Clock {
		return
	}
	c.Clock = to
	newest := Mark{}
	if n := len(c.Marks); n > 0 {
		newest = c.Marks[n-1]
		if to-newest.Time < expireAfter/marksPerExpiry {
			return
		}
	}
	if c.Last > newest.Number {
		c.Marks = append(slices.Clone(c.Marks), Mark{Number: c.Last, Time: to})
	}
}

// RemoveDue calls remove for the entries that are too old or too many, oldest write first and at most limit times. It returns the
// number of calls. remove must delete the entry and Record that.
func (e *Editor) RemoveDue(settings dict.Settings, limit int, remove func(key []byte)) int {
	c := &e.counters
	lastExpired := c.lastExpired(settings.ExpireAfter)
	oldest := uint64(0) // No remaining write has a lower number.
	removed := 0
	for ; removed < limit; removed++ {
		tooMany := exceedsMaxEntries(e.byKey.Len(), settings)
		if lastExpired == 0 && !tooMany {
			break
		}
		number, key, ok := e.byNumber.First()
		if !ok {
			oldest = c.Last + 1
			break
		}
		oldest = decodeNumber(number)
		if oldest > lastExpired && !tooMany {
			break
		}
		remove(key)
		if oldest <= lastExpired {
			c.Expired++
		} else {
			c.Evicted++
		}
	}
	// A mark is of no use once all entries that it covers are gone.
	for len(c.Marks) > 0 && c.Marks[0].Number < oldest {
		c.Marks = c.Marks[1:]
	}
	return removed
}
