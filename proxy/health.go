package proxy

// This file has what all connections know about the SQL and LDAP tables that have fallback copies, or are the originals of raft
// tables: whether their servers work, and when a raft table has answered in their place.

import (
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/fallback"
	"postraft/proxy/internal/breaker"
)

// maxServerLookups limits the lookups for one server that may need a new process of the stock service. Until a hang is noticed, each
// blocks its process, and master(8) starts only 100 by default. The rest must remain for other tables, and for noticing the hang.
const maxServerLookups = 32

// A healthRegistry is safe for concurrent use, and its zero value knows of no failure. Its maps need no eviction, because their keys come
// from the agent's settings and not from clients.
type healthRegistry struct {
	tables   sync.Map   // of *tableHealth, by raft table
	servers  sync.Map   // of *serverHealth, by fallback.Copy.Server
	lastMiss atomicTime // when any raft table has last answered "not found" in place of a server
}

func (h *healthRegistry) table(raftTable string) *tableHealth {
	return loadOrCreate(&h.tables, raftTable, func() *tableHealth { return &tableHealth{} })
}

func (h *healthRegistry) server(id string) *serverHealth {
	return loadOrCreate(&h.servers, id, func() *serverHealth {
		return &serverHealth{slots: make(chan struct{}, maxServerLookups)}
	})
}

func loadOrCreate[T any](m *sync.Map, key string, create func() *T) *T {
	value, ok := m.Load(key)
	if !ok {
		value, _ = m.LoadOrStore(key, create())
	}
	return value.(*T)
}

// isAnyHungExcept reports whether a server other than the given one, which may be nil, is known to hang.
func (h *healthRegistry) isAnyHungExcept(excepted *serverHealth) bool {
	for _, value := range h.servers.Range {
		if server := value.(*serverHealth); server != excepted && server.breaker.HasHang() {
			return true
		}
	}
	return false
}

// noteMiss records that a raft table has answered "not found" in place of a server.
func (h *healthRegistry) noteMiss(t *tableHealth) {
	now := time.Now()
	t.lastMiss.store(now)
	h.lastMiss.store(now)
}

// hasAddedSince reports whether an original has found a key that a raft table lacks after some time. A client chooses the name, so this
// adds no table.
func (h *healthRegistry) hasAddedSince(raftTable string, since time.Time) bool {
	t, isKnown := h.tables.Load(raftTable)
	return isKnown && t.(*tableHealth).lastAdded.isAfter(since)
}

// A tableHealth is the state of one table on a server, and of the raft table that can answer in its place.
type tableHealth struct {
	lastMiss  atomicTime // when the raft table has last answered "not found" in place of the server
	lastAdded atomicTime // when the original has last found a key that the raft table lacks

	checkMu  sync.Mutex // held during a check for a hang; guards passedAt
	passedAt time.Time

	// These are reported in a CopyUse.
	lastAnswer atomicTime
	lastUsed   atomicTime
	answered   atomic.Uint64
	deferred   atomic.Uint64
}

// A serverHealth is the state that the tables on one server share.
type serverHealth struct {
	breaker breaker.Breaker
	slots   chan struct{} // has an element for each lookup that counts towards maxServerLookups

	lastAnswer atomicTime // when a lookup has last got an answer of the server; zero if one has needed a raft table since
}

// An atomicTime holds the zero time until the first store.
type atomicTime struct {
	value atomic.Pointer[time.Time]
}

func (a *atomicTime) store(t time.Time) {
	a.value.Store(&t)
}

func (a *atomicTime) load() time.Time {
	if t := a.value.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

func (a *atomicTime) isAfter(t time.Time) bool {
	return a.load().After(t)
}

// A CopyUse says how a Server has used one fallback copy.
type CopyUse struct {
	FailingSince time.Time // zero unless the last lookup has found the server of the table failing
	LastAnswer   time.Time // when the server has last answered a lookup in this table
	LastUsed     time.Time // when a lookup has last needed the fallback copy
	Answered     uint64    // lookups that the fallback copy has answered
	Deferred     uint64    // lookups for which it had no answer

	// LastServerAnswer is when the server has last answered a lookup in any of its tables. It is zero if one has failed since.
	LastServerAnswer time.Time
}

// UseOf returns how the Server has used a fallback copy since its start.
func (s *Server) UseOf(c fallback.Copy) CopyUse {
	t := s.health.table(c.Table)
	return CopyUse{
		FailingSince: s.health.server(c.Server).breaker.OpenSince(c.Table),
		LastAnswer:   t.lastAnswer.load(),
		LastUsed:     t.lastUsed.load(),
		Answered:     t.answered.Load(),
		Deferred:     t.deferred.Load(),

		LastServerAnswer: s.health.server(c.Server).lastAnswer.load(),
	}
}
