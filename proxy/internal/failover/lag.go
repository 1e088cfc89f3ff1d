package failover

// A stand-in must not answer in an outage if it had fallen behind its server before. Package copylag decides that, from the answers that
// the server gives while the syncs fail. This file reports those answers.
//
// Invariant: only an answer that has come from the server is reported. Otherwise an outage itself could make the stand-in count as behind.
//
// That needs care, because Postfix answers some keys with "not found" by itself, such as a bare domain in a query with %d. Ignoring all
// misses is no option, since many tables have hardly any other answers. So a miss causes a lookup of a known key, whose answer counts.

import (
	"context"
	"sync"
	"time"

	"postraft/proxy/copylag"
	"postraft/proxy/internal/wire"
)

// lagCheckInterval is the shortest time between an answer of the server and a lookup of a known key in the same table.
const lagCheckInterval = 5 * time.Second

// A lagCheck limits the lookups of known keys that the misses in one table cause.
type lagCheck struct {
	mu       sync.Mutex // held during a lookup
	lastSeen timestamp  // when the server has last answered, or the last lookup has begun
}

// isBehind reports whether a stand-in may lack changes that were made before the server failed.
func (s *Site) isBehind(raftTable string) bool {
	return s.Lags != nil && s.Lags.Record(raftTable).IsBehind()
}

// reportAnswer tells the tracker of the answer in q.fromServer. It does not block, and does nothing while the syncs work.
func (q *Query) reportAnswer(difference copylag.Difference) {
	site := q.session.site
	name := q.table.config.Table
	if site.Lags == nil || !site.Lags.NeedsAnswers(name) {
		return
	}
	if !q.hasReachedServer && !q.table.isHealthy() {
		return // The server has failed, so this miss is probably Postfix's own.
	}

	// A key that the stand-in has found is a known key itself.
	check := &q.table.state.lagCheck
	if q.hasReachedServer || difference == copylag.DeletedKey {
		check.lastSeen.store(q.request.Arrived)
		site.Lags.NoteAnswer(name, q.request.Arrived, difference)
		return
	}
	isDue := q.request.Arrived.Sub(check.lastSeen.load()) >= lagCheckInterval
	if isDue && !site.isLoginRefused(q.table) {
		q.startLagCheck()
	}
}

// startLagCheck finds out in the background whether the server answers, unless an earlier check is still running.
func (q *Query) startLagCheck() {
	check := &q.table.state.lagCheck
	if !check.mu.TryLock() {
		return
	}
	check.lastSeen.store(q.request.Arrived)

	// The check may outlast the query, so it must refer to none of the query's memory.
	session := q.session
	table := q.table
	flags := wire.Request{Version: q.request.Version, InstanceFlags: q.request.InstanceFlags, Flags: q.request.Flags}
	session.service.Go(func(ctx context.Context) {
		defer check.mu.Unlock()
		if session.isServerAnswering(ctx, table, &flags) {
			session.site.Lags.NoteAnswer(table.config.Table, time.Now(), copylag.NoDifference)
		}
	})
}

// isServerAnswering looks up a known key, with the flags of a client's request. An empty table has no such key, so a recent answer in
// another table of the server stands for it.
func (s *Session) isServerAnswering(ctx context.Context, t serverTable, clientRequest *wire.Request) bool {
	key := s.site.nextKnownKey(t)
	if key == nil {
		return time.Since(t.server.lastAnswer.load()) < lagCheckInterval
	}
	unlessHung, stop := s.cancelIfHung(ctx, t, clientRequest)
	defer stop()
	list, err := s.service.Stock.Forward(unlessHung, nil, t.appendLookup(nil, clientRequest, key))
	if err != nil || !wire.ParseReply(list, wire.Lookup).Status.IsAnswer() {
		t.state.failedKnownKeys.Add(1)
		return false
	}
	return true
}
