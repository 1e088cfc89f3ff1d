package failover

// This file keeps Postfix's lookups from locking its database account after a change of the password.
//
// Servers lock an account after a few failed logins. Plain Postfix makes few, because it defers a message at the first table that fails,
// and avoids that table's server for a minute. With postraft, a replicated table answers instead, called the stand-in. So the message
// continues through all other tables, and each of them would log in with the wrong password.
//
// proxymap(8) does not say why a lookup has failed. But the node that fills the stand-ins logs in too, and does learn the reason. So:
//
//  1. If its login is refused, and a lookup of this relay fails too, all tables with that login are paused. Their stand-ins answer.
//  2. After a minute, or as soon as Postfix is reloaded, one lookup is sent to the server as a trial.
//  3. If the trial works, the pause ends. Otherwise another one begins.
//
// Only a trial ends a pause. That the other node can log in again proves nothing, because this Postfix may still have the old password.

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/stock"
)

// loginRetryInterval is the time between two trials. It equals the default of Postfix's retry_interval.
const loginRetryInterval = time.Minute

// A loginPause keeps the lookups in some tables away from their server. Each of those tables points to it.
type loginPause struct {
	tables []*tableHealth

	// isTrialDue is reset by the one lookup that gets to make the trial.
	isTrialDue atomic.Bool
}

// end releases the tables, except for those that have got a newer pause.
func (p *loginPause) end() {
	for _, table := range p.tables {
		table.loginPause.CompareAndSwap(p, nil)
	}
}

// isPaused reports whether the table's login is paused.
func (t *serverTable) isPaused() bool {
	return t.health.loginPause.Load() != nil
}

// pauseIfLoginRefused is called when a lookup in a table has failed (step 1). It is safe for concurrent use.
func (s *Session) pauseIfLoginRefused(t serverTable) {
	if !t.isPaused() && s.site.Catalog.IsLoginRefused(t.config.Table) {
		s.pauseLogin(t)
	}
}

// pauseLogin begins a new pause for a table, and for all others that have the same login now.
func (s *Session) pauseLogin(t serverTable) {
	pause := &loginPause{}
	for _, standIn := range s.site.Catalog.TablesWithSameLogin(t.config.Table) {
		pause.tables = append(pause.tables, s.site.health.table(standIn))
	}
	for _, table := range pause.tables {
		table.loginPause.Store(pause)
	}

	s.service.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, loginRetryInterval)
		defer cancel()
		stock.AwaitReload(ctx, s.service.Stock)
		pause.isTrialDue.Store(true)
	})
}

// mayLogIn reports whether the lookup may be sent to the server. If a trial is due (step 2), it starts that, and waits briefly for it.
func (q *Query) mayLogIn() bool {
	pause := q.table.health.loginPause.Load()
	if pause == nil {
		return true
	}
	if !pause.isTrialDue.CompareAndSwap(true, false) {
		return false
	}

	// The trial may outlast the query, so it must refer to none of the query's memory.
	trial := loginTrial{
		session:      q.session,
		table:        q.table,
		pause:        pause,
		knownLookup:  q.session.site.encodeKnownLookup(q.table, q.request.Request),
		clientLookup: bytes.Clone(q.forwarded),
	}
	outcomeCh := make(chan breaker.Outcome, 1)
	q.session.service.Go(func(ctx context.Context) {
		outcomeCh <- trial.run(ctx)
	})
	select {
	case outcome := <-outcomeCh:
		return outcome == breaker.Works || outcome == breaker.Unproven
	case <-time.After(breaker.TrialWait):
		return false
	}
}

// A loginTrial tests a paused login with one lookup.
type loginTrial struct {
	session *Session
	table   serverTable
	pause   *loginPause

	// knownLookup is preferred, because its key has been found before, so Postfix must ask the server for it. It is nil for an empty table.
	knownLookup  []byte
	clientLookup []byte
}

// run makes the lookup, and draws the conclusion (step 3).
func (t loginTrial) run(ctx context.Context) breaker.Outcome {
	outcome := t.probe(ctx)
	switch outcome {
	case breaker.Works:
		t.table.noteSuccessfulTrial()
		t.pause.end()
	case breaker.Unproven:
		t.pause.isTrialDue.Store(true) // No login has failed, so the next lookup may try.
	default:
		t.session.pauseLogin(t.table)
		t.pause.end() // This releases the tables whose files have got another login meanwhile.
	}
	return outcome
}

func (t loginTrial) probe(ctx context.Context) breaker.Outcome {
	// A trial that never ended would make the pause permanent.
	ctx, cancel := context.WithTimeout(ctx, loginRetryInterval)
	defer cancel()
	if t.knownLookup != nil {
		return probeKnownKey(ctx, t.session.service.Stock, t.knownLookup)
	}
	_, outcome := probe(ctx, t.session.service.Stock, t.clientLookup)
	return outcome
}
