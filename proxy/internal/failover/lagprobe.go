package failover

// Package copylag needs to know whether the server of an SQL or LDAP table is up. A "not found" does not prove that, because Postfix gives
// this answer for some keys without asking the server. But many tables, such as block lists, get hardly any other answer.
//
// So this file probes the server: it looks up a key from the local copy of the table, in the background. Postfix must send such a key to
// the server, so any answer proves that the server is up.

import (
	"context"
	"sync/atomic"
	"time"

	"postraft/proxy/copylag"
	"postraft/proxy/internal/wire"
)

// lagProbeInterval is how long a table needs no probe after an answer of its server, or after the start of a probe.
const lagProbeInterval = 5 * time.Second

// A lagProbe limits the probes of one table to one at a time, and one per lagProbeInterval. It is safe for concurrent use.
type lagProbe struct {
	isRunning     atomic.Bool
	intervalStart timestamp
}

// postpone begins a new interval.
func (p *lagProbe) postpone(now time.Time) {
	p.intervalStart.store(now)
}

func (p *lagProbe) isDue(now time.Time) bool {
	return now.Sub(p.intervalStart.load()) >= lagProbeInterval
}

// tryStart returns false if the previous probe is still running. Otherwise the caller must call finish.
func (p *lagProbe) tryStart(now time.Time) bool {
	if !p.isRunning.CompareAndSwap(false, true) {
		return false
	}
	p.postpone(now)
	return true
}

func (p *lagProbe) finish() {
	p.isRunning.Store(false)
}

// probeIfDue probes the server of a table in the background, and reports an answer to package copylag. The probe has the protocol version
// and the flags of clientRequest.
func (s *Session) probeIfDue(table serverTable, clientRequest *wire.Request, now time.Time) {
	probe := &table.state.lagProbe
	if !probe.isDue(now) || s.site.isLoginRefused(table) {
		return
	}
	if !probe.tryStart(now) {
		return
	}
	// The memory of clientRequest is reused for the client's next request, so the probe must not refer to it.
	template := wire.Request{Version: clientRequest.Version, InstanceFlags: clientRequest.InstanceFlags, Flags: clientRequest.Flags}
	s.service.Go(func(ctx context.Context) {
		defer probe.finish()
		if s.isServerAnswering(ctx, table, &template) {
			s.site.Lags.NoteAnswer(table.config.RaftTable, time.Now(), copylag.NoDifference)
		}
	})
}

// isServerAnswering reports whether the server answers a lookup of a key that the copy contains.
func (s *Session) isServerAnswering(ctx context.Context, table serverTable, template *wire.Request) bool {
	key := s.site.nextKnownKey(table)
	if key == nil {
		// The copy is empty, so a recent answer from any table of the same server has to do.
		return time.Since(table.server.answeredAt()) < lagProbeInterval
	}
	reply, err := s.lookUpOnServer(ctx, table, template, key)
	if err != nil || !reply.Status.IsAnswer() {
		table.state.failedKnownKeys.Add(1) // The key may be at fault. This makes nextKnownKey return another one.
		return false
	}
	return true
}
