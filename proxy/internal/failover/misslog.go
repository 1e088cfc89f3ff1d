package failover

// This file remembers when each stand-in last had a miss, because a later lookup of the same search has to know of it; see miss.go.
//
// Every miss in every table asks the log, even while all servers work. So reading it takes no lock, and allocates nothing.

import (
	"sync"
	"sync/atomic"
	"time"
)

// A missLog knows when the stand-ins last had a miss. It is safe for concurrent use, and its zero value knows of no miss.
type missLog struct {
	anyTable lastMiss
	byTable  sync.Map // table name to *lastMiss; the names come from the configuration, so none is ever removed
}

type lastMiss struct {
	at atomic.Pointer[time.Time] // nil before the first miss
}

func (m *lastMiss) isAfter(since time.Time) bool {
	at := m.at.Load()
	return at != nil && at.After(since)
}

// table returns the last miss of one stand-in.
func (l *missLog) table(name string) *lastMiss {
	miss, ok := l.byTable.Load(name)
	if !ok {
		miss, _ = l.byTable.LoadOrStore(name, new(lastMiss))
	}
	return miss.(*lastMiss)
}

// record notes that a stand-in has had a miss just now. The argument comes from l.table.
func (l *missLog) record(table *lastMiss) {
	now := time.Now()
	table.at.Store(&now)
	l.anyTable.at.Store(&now)
}

// hasAnyMissSince reports whether any stand-in has had a miss after the given time.
func (l *missLog) hasAnyMissSince(since time.Time) bool {
	return l.anyTable.isAfter(since)
}
