package failover

// If an SQL or LDAP server keeps answering while the syncs fail, the local copy of its table falls behind, and must not answer in a later
// outage. Package copylag decides when that is so. This file reports the server's answers to it.
//
// Invariant: only an answer that has come from the server is reported. Otherwise an outage itself could make a copy count as behind.
//
// A "not found" may not have come from the server, because Postfix answers some keys by itself, such as a bare domain in a query with %d.
// But many tables get hardly any other answer. So a "not found" starts a probe: a background lookup of a key that the copy contains.
// Postfix must send that key to the server, so the answer to the probe is reported instead.

import (
	"context"
	"sync/atomic"
	"time"

	"postraft/proxy/copylag"
	"postraft/proxy/internal/wire"
)

// lagProbeInterval is how long a table needs no probe after an answer or a probe.
const lagProbeInterval = 5 * time.Second

// A lagProbe limits the probes of one table to one at a time, and one per lagProbeInterval.
type lagProbe struct {
	isRunning    atomic.Bool
	lastActivity timestamp // when the server last answered, or the last probe began
}

// isBehind reports whether a copy may lack changes that were made before its server failed.
func (s *Site) isBehind(raftTable string) bool {
	return s.Lags != nil && s.Lags.Record(raftTable).IsBehind()
}

// reportAnswer reports that Postfix has answered the query from the server's table. difference says how that answer compares with the
// copy's. reportAnswer does not block, and does nothing while the syncs work.
func (q *Query) reportAnswer(difference copylag.Difference) {
	site := q.session.site
	raftTable := q.table.config.Table
	if site.Lags == nil || !site.Lags.NeedsAnswers(raftTable) {
		return
	}
	if !q.hasReachedServer && !q.table.isHealthy() {
		return // The server is down, so Postfix has probably answered "not found" by itself.
	}

	probe := &q.table.state.lagProbe
	now := q.request.Arrived
	isKeyInCopy := difference == copylag.DeletedKey // This lookup was then as good as a probe.
	if q.hasReachedServer || isKeyInCopy {
		probe.lastActivity.store(now)
		site.Lags.NoteAnswer(raftTable, now, difference)
		return
	}
	isProbeDue := now.Sub(probe.lastActivity.load()) >= lagProbeInterval
	if isProbeDue && !site.isLoginRefused(q.table) {
		// The probe may outlast the query, so it gets a copy of the flags, and none of the query's memory.
		flags := wire.Request{Version: q.request.Version, InstanceFlags: q.request.InstanceFlags, Flags: q.request.Flags}
		q.session.startLagProbe(q.table, flags, now)
	}
}

// startLagProbe probes a table in the background, unless its previous probe is still running.
func (s *Session) startLagProbe(table serverTable, flags wire.Request, now time.Time) {
	probe := &table.state.lagProbe
	if !probe.isRunning.CompareAndSwap(false, true) {
		return
	}
	probe.lastActivity.store(now)
	s.service.Go(func(ctx context.Context) {
		defer probe.isRunning.Store(false)
		if s.isServerAnswering(ctx, table, &flags) {
			s.site.Lags.NoteAnswer(table.config.Table, time.Now(), copylag.NoDifference)
		}
	})
}

// isServerAnswering reports whether the server answers a lookup of a key that the copy contains.
func (s *Session) isServerAnswering(ctx context.Context, table serverTable, flags *wire.Request) bool {
	key := s.site.nextKnownKey(table)
	if key == nil {
		// The copy is empty, so a recent answer from any table of the same server has to do.
		return time.Since(table.server.answeredAt()) < lagProbeInterval
	}
	reply, err := s.lookUpOnServer(ctx, table, flags, key)
	if err != nil || !reply.Status.IsAnswer() {
		table.state.failedKnownKeys.Add(1) // The key may be at fault, so the next probe takes another.
		return false
	}
	return true
}
