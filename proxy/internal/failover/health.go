package failover

// This file has what all clients know about the SQL and LDAP servers: whether they work, and when a stand-in has been needed. A stand-in
// is the raft table that answers in place of one table on a server.

import (
	"sync"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/breaker"
)

// maxServerLookups limits the lookups for one server that may need a new process of Postfix's proxymap(8). Until a hang is noticed, each
// blocks its process, and master(8) starts only 100 by default. The rest must remain for other tables, and for noticing the hang.
const maxServerLookups = 32

// A healthRegistry is safe for concurrent use, and its zero value knows of no failure. Its maps need no eviction, because their keys come
// from the agent's settings and not from clients.
type healthRegistry struct {
	tables  sync.Map // of *tableHealth, by the name of the stand-in
	servers sync.Map // of *serverHealth, by fallback.Copy.Server

	// lastStandInMiss is the latest such time of all tables, or nil. Every miss in every table reads it, so it needs no lock.
	lastStandInMiss atomic.Pointer[time.Time]
}

// A serverHealth is the state that the tables on one server share.
type serverHealth struct {
	breaker    breaker.Breaker
	slotsCh    chan struct{} // has an element for each lookup that counts towards maxServerLookups
	lastAnswer timestamp     // zero if a lookup has needed a stand-in since
}

// A tableHealth is the state of one table on a server, and of its stand-in.
type tableHealth struct {
	lastAnswer        timestamp // when the server has last answered
	lastFailure       timestamp // when a lookup has last got no answer from the server
	lastLoginDeferral timestamp // when a lookup was last deferred because the login was refused
	lastStandInMiss   timestamp // when the stand-in has last answered "not found"
	lastNewKey        timestamp // when the server has last found a key that a mirrored stand-in lacks

	contradictions *answerHistory

	failedKnownKeys atomic.Uint64 // tests with a known key that have failed; selects the next key

	answered atomic.Uint64 // lookups that the stand-in has answered
	deferred atomic.Uint64 // lookups for which it had no safe answer

	checkMu       sync.Mutex // held during a check for a hang; guards checkPassedAt
	checkPassedAt time.Time
}

func (h *healthRegistry) table(standIn string) *tableHealth {
	value, ok := h.tables.Load(standIn)
	if !ok {
		value, _ = h.tables.LoadOrStore(standIn, &tableHealth{contradictions: newAnswerHistory()})
	}
	return value.(*tableHealth)
}

func (h *healthRegistry) server(id string) *serverHealth {
	value, ok := h.servers.Load(id)
	if !ok {
		value, _ = h.servers.LoadOrStore(id, &serverHealth{slotsCh: make(chan struct{}, maxServerLookups)})
	}
	return value.(*serverHealth)
}

// isAnyHungExcept reports whether a server other than the given one, which may be nil, is known to hang.
func (h *healthRegistry) isAnyHungExcept(excepted *serverHealth) bool {
	for _, value := range h.servers.Range {
		server := value.(*serverHealth)
		if server != excepted && server.breaker.HasHang() {
			return true
		}
	}
	return false
}

func (h *healthRegistry) noteStandInMiss(table *tableHealth) {
	now := time.Now()
	table.lastStandInMiss.store(now)
	h.lastStandInMiss.Store(&now)
}

func (h *healthRegistry) hasStandInMissedSince(since time.Time) bool {
	last := h.lastStandInMiss.Load()
	return last != nil && last.After(since)
}

// noteServerAnswer records an answer that has certainly come from the server, and not from Postfix itself.
func (t *serverTable) noteServerAnswer(at time.Time) {
	t.health.lastAnswer.store(at)
	t.server.lastAnswer.store(at)
}

// noteSuccessfulTrial records that the server has answered again. While the table is emptied, its outage continues nevertheless.
func (t *serverTable) noteSuccessfulTrial() {
	if !t.config.IsEmptied {
		t.noteServerAnswer(time.Now())
	}
}

func (t *serverTable) noteServerFailure(at time.Time) {
	t.health.lastFailure.store(at)
	t.server.lastAnswer.store(time.Time{})
}

// A timestamp is a time that is safe for concurrent use. Unlike an atomic pointer, it allocates nothing when it is stored.
type timestamp struct {
	mu   sync.Mutex // guards time
	time time.Time
}

func (t *timestamp) store(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.time = at
}

func (t *timestamp) load() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.time
}
