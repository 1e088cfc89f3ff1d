package proxy

// The server passes lookups in tables such as proxy:mysql:/etc/postfix/a.cf on to the stock service, which is Postfix's own proxymap(8). If
// such a table has no fallback copy, the agent never reads it, and only these lookups show that it fails. This file remembers them.

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/wire"
)

// maxFailingTables limits the memory for failures, because clients choose the names of tables.
const maxFailingTables = 16

// A FailingTable is a table of the stock service whose latest lookup has failed, without an answer from a fallback copy.
type FailingTable struct {
	Table    string // without "proxy:"
	Instance string // as in Service.Instance

	First, Last time.Time
}

type instanceTable struct {
	instance, table string
}

// failingTables is safe for concurrent use, and its zero value is empty.
type failingTables struct {
	hasAny atomic.Bool // spares the lookups of a healthy relay the lock

	mu    sync.Mutex
	byKey map[instanceTable]FailingTable // guarded by mu
}

// FailingTables returns the tables whose latest lookup has failed, oldest first.
func (s *Server) FailingTables() []FailingTable {
	s.failing.mu.Lock()
	defer s.failing.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.failing.byKey), func(a, b FailingTable) int { return a.First.Compare(b.First) })
}

// note records the status of a lookup in a table of the stock service.
func (f *failingTables) note(instance, table string, status wire.Status) {
	key := instanceTable{instance: instance, table: shortened(table)}
	switch status {
	case wire.OK, wire.NoKey:
		f.remove(key)
	case wire.Retry, wire.Config:
		f.add(key)
	}
}

// add records a failure. If there are too many tables, it evicts the one that has not failed for the longest time.
func (f *failingTables) add(key instanceTable) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byKey == nil {
		f.byKey = map[instanceTable]FailingTable{}
	}
	f.byKey[key] = FailingTable{Table: key.table, Instance: key.instance, First: cmp.Or(f.byKey[key].First, now), Last: now}
	if len(f.byKey) > maxFailingTables {
		byLast := func(a, b instanceTable) int { return f.byKey[a].Last.Compare(f.byKey[b].Last) }
		delete(f.byKey, slices.MinFunc(slices.Collect(maps.Keys(f.byKey)), byLast))
	}
	f.hasAny.Store(true)
}

func (f *failingTables) remove(key instanceTable) {
	if !f.hasAny.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byKey, key)
	f.hasAny.Store(len(f.byKey) > 0)
}
