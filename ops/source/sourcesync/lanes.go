package sourcesync

// The tables of a database are read one after the other on one connection, so a slow query holds up all of them. A query that returns rows
// without end would do so until its sync times out. So each table is in one of two lanes, which have a connection and a scheduler each:
//
//   - The quick lane reads its tables together, and allows each query quickLimit. All tables begin there.
//   - The slow lane reads one table at a time, and allows it the whole timeout of a sync.
//
// A table that exceeds the limit moves to the slow lane, and is read again at once. It returns when a sync has been quick. On most sites the
// slow lane is empty, and has no connection.

import (
	"errors"
	"time"

	"postraft/ops/source"
)

// quickLimit is the time limit for one query in the quick lane. It also bounds how long the server keeps its locks if this node vanishes.
const quickLimit = 10 * time.Second

// A lane is one of the two connections to a database.
type lane int

const (
	quickLane lane = iota
	slowLane
)

// statementLimit returns the time limit for one query, or 0 if there is none.
func (l lane) statementLimit() time.Duration {
	if l == slowLane {
		return 0
	}
	return quickLimit
}

// chooseLane moves a table that has just been read to the other lane, if it belongs there.
func (b *batch) chooseLane(t *tableSync) {
	if b.database.lane == quickLane {
		if errors.Is(t.outcome.Err, source.ErrTooSlow) {
			t.isTooSlow = true
			t.src.setLane(slowLane)
		}
		return
	}

	// A fallback copy without an update may have skipped its large tables, so its time says nothing. The margin keeps a table from
	// changing lanes back and forth.
	hasReadAll := t.outcome.Reading != nil || t.outcome.Update != nil
	if hasReadAll && b.readResult.Busy < quickLimit/2 {
		t.src.setLane(quickLane)
	}
}

func (o *trackedSource) setLane(next lane) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lane = next
}

// readerKey says which databaseReader reads the source now.
func (o *trackedSource) readerKey() readerKey {
	o.mu.Lock()
	defer o.mu.Unlock()
	return readerKey{login: o.login, lane: o.lane}
}
