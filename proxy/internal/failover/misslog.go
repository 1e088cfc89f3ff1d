package failover

// While an SQL or LDAP server is down, a local copy of each of its tables answers Postfix. A copy may lack the newest entries, so its
// "not found", called a miss, must not make Postfix reject a recipient. But Postfix searches several tables before it rejects:
//
//	12:00:00.000   the copy of the alias table misses new@example.com, and Postfix continues its search
//	12:00:00.002   the mailbox table, which is up to date, misses too, and Postfix would now reject the recipient
//
// The second lookup must defer the mail instead, so it has to know of the first. This file remembers when each copy last had a miss.
//
// Every miss in every table asks the log, even while all servers work. So reading it takes no lock, and allocates nothing.

import (
	"sync"
	"sync/atomic"
	"time"
)

// A missLog knows when the local copies last had a miss. It is safe for concurrent use, and its zero value knows of no miss.
type missLog struct {
	anyTable lastMiss
	byTable  sync.Map // table name to *lastMiss; the names come from the configuration, so none is ever removed
}

// A lastMiss is the time of the most recent miss.
type lastMiss struct {
	at atomic.Pointer[time.Time] // nil before the first miss
}

// isAfter reports whether there has been a miss after the given time.
func (m *lastMiss) isAfter(since time.Time) bool {
	at := m.at.Load()
	return at != nil && at.After(since)
}

// table returns the last miss of one copy.
func (l *missLog) table(name string) *lastMiss {
	miss, ok := l.byTable.Load(name)
	if !ok {
		miss, _ = l.byTable.LoadOrStore(name, new(lastMiss))
	}
	return miss.(*lastMiss)
}

// record notes that a copy has had a miss just now. The argument comes from l.table.
func (l *missLog) record(table *lastMiss) {
	now := time.Now()
	table.at.Store(&now)
	l.anyTable.at.Store(&now)
}

// hasAnyMissSince reports whether any copy has had a miss after the given time.
func (l *missLog) hasAnyMissSince(since time.Time) bool {
	return l.anyTable.isAfter(since)
}
