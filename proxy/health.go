package proxy

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/breaker"
)

// health holds what all connections know about the servers of the tables with fallback copies. Its zero value knows of no failure. The
// configuration limits its keys.
type health struct {
	tables  sync.Map // of *tableHealth, by the raft table of the copy
	servers sync.Map // of *serverHealth, by fallback.Copy.Server

	lastMiss atomic.Pointer[time.Time] // the latest of all tables; nil if there was none
	targets  targetCache
}

// targetLifetime is how long the targets of aliases are kept. They hardly change while their server is down.
const targetLifetime = time.Minute

// A targetCache keeps the last result of stale.Rule.Targets, which reads whole tables.
type targetCache struct {
	mu      sync.Mutex // guards the fields below
	rule    *stale.Rule
	readAt  time.Time
	targets stale.Targets
}

func (c *targetCache) get(rule *stale.Rule, tables stale.Lister) stale.Targets {
	c.mu.Lock()
	defer c.mu.Unlock()
	if rule != c.rule || time.Since(c.readAt) > targetLifetime {
		c.rule = rule
		c.readAt = time.Now()
		c.targets = rule.Targets(tables)
	}
	return c.targets
}

type tableHealth struct {
	failure  breaker.Breaker
	lastMiss atomic.Pointer[time.Time] // when the copy has last answered "not found"

	lastUsed atomic.Int64 // Unix time
	answered atomic.Uint64
	deferred atomic.Uint64
}

type serverHealth struct {
	hang breaker.Breaker

	mu          sync.Mutex // guards the fields below
	isInControl bool
	answeredAt  time.Time // the end of the last control lookup that has succeeded
}

func (h *health) table(raftTable string) *tableHealth {
	return loadOrCreate[tableHealth](&h.tables, raftTable)
}

func (h *health) server(id string) *serverHealth {
	return loadOrCreate[serverHealth](&h.servers, id)
}

func loadOrCreate[T any](m *sync.Map, key string) *T {
	value, ok := m.Load(key)
	if !ok {
		value, _ = m.LoadOrStore(key, new(T))
	}
	return value.(*T)
}

func (h *health) noteMiss(t *tableHealth) {
	now := time.Now()
	t.lastMiss.Store(&now)
	h.lastMiss.Store(&now)
}

func (h *health) hasAnyMissedSince(start time.Time) bool {
	last := h.lastMiss.Load()
	return last != nil && last.After(start)
}

func (t *tableHealth) hasMissedSince(start time.Time) bool {
	last := t.lastMiss.Load()
	return last != nil && last.After(start)
}

// beginControl reports whether a control lookup is due. The caller must then make one, and call endControl.
func (s *serverHealth) beginControl() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isInControl || time.Since(s.answeredAt) < controlInterval {
		return false
	}
	s.isInControl = true
	return true
}

func (s *serverHealth) endControl(succeeded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isInControl = false
	if succeeded {
		s.answeredAt = time.Now()
	}
}

// A CopyUse says how a Server has used one fallback copy.
type CopyUse struct {
	FailingSince time.Time // zero unless the last lookup has found the server of the table failing
	LastUsed     time.Time // when a lookup has last needed the copy
	Answered     uint64    // lookups that the copy has answered
	Deferred     uint64    // lookups for which it had no answer
}

// UseOf returns how the Server has used a copy since its start.
func (s *Server) UseOf(c fallback.Copy) CopyUse {
	t := s.health.table(c.Table)
	return CopyUse{
		FailingSince: cmp.Or(t.failure.OpenSince(), s.health.server(c.Server).hang.OpenSince()),
		LastUsed:     time.Unix(t.lastUsed.Load(), 0),
		Answered:     t.answered.Load(),
		Deferred:     t.deferred.Load(),
	}
}
