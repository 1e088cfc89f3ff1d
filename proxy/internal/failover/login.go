package failover

// This file keeps Postfix's lookups from locking its database account after a change of the password.
//
// Servers lock an account after a few failed logins. Plain Postfix makes few, because it defers a message at the first table that fails.
// With postraft, a replicated copy of that table answers instead. So the message continues through all other tables, and each of them
// would log in with the wrong password. To prevent that, all tables with that login are paused, which means that only their copies answer.
//
// A copy may be outdated, so a login that works must not be paused. But proxymap(8) does not say why a lookup has failed. The steps are:
//
//  1. A lookup fails, for example in alias.cf, and the server has refused the login in that file to an agent. That is no proof yet,
//     because Postfix keeps its previous password until it is reloaded, and the key alone may be at fault.
//  2. Another key is looked up in a second table with that login, such as mailbox.cf. If that fails too, the pause begins.
//  3. Once a minute, a lookup in one of those two tables tests the login again. That is called a trial.
//  4. The pause ends when a trial works, or when Postfix is reloaded.

import (
	"context"
	"time"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/wire"
)

// loginRetryInterval is the time between two trials. It equals the default of Postfix's retry_interval.
const loginRetryInterval = time.Minute

// askUnlessPaused returns the server's reply to a lookup, or errServerFails if the table is paused.
func (q *Query) askUnlessPaused(ctx context.Context) (wire.Reply, error) {
	table := q.table
	lookup := q.request.Request

	// If the event loop has sent the lookup already, it is too late to hold it back.
	if !q.call.IsSent() {
		table.server.loginTest.wait(ctx)
		q.session.runLoginTrialIfDue(table, lookup)
		if table.isPaused() {
			// The status takes the tables that use their copies from the circuit breaker.
			table.server.breaker.Record(table.config.Table, breaker.Failed)
			return wire.Reply{}, errServerFails
		}
	}

	reply, err := q.askThroughBreaker(ctx)
	if err == nil && reply.Status == wire.Retry {
		q.session.pauseIfLoginFails(ctx, table, lookup)
	}
	return reply, err
}

// pauseIfLoginFails takes steps 1 and 2 after a lookup in a table has failed. It is safe for concurrent use.
func (s *Session) pauseIfLoginFails(ctx context.Context, first serverTable, failed *wire.Request) {
	if !s.site.Catalog.IsLoginRefused(first.config.Table) {
		return
	}

	// New lookups wait for the result, because each of them could cause another failed login.
	if !first.server.loginTest.tryBegin() {
		first.server.loginTest.wait(ctx)
		return
	}
	defer first.server.loginTest.end()
	if first.isPaused() {
		return
	}

	others := s.otherTablesWithLogin(first)
	second, err := s.findLoginFailure(ctx, others, failed)
	if err != nil || second == nil {
		return
	}
	pause := &loginPause{
		tables:      append(others, first),
		trialTables: []serverTable{*second, first},
		trialAt:     time.Now().Add(loginRetryInterval),
		hasReloaded: s.service.WatchReload(ctx, loginRetryInterval),
	}
	pause.begin()
}

// runLoginTrialIfDue starts step 3 if the table is paused and the minute has passed. It waits only briefly, because mail is waiting too.
func (s *Session) runLoginTrialIfDue(table serverTable, lookup *wire.Request) {
	pause := table.health.currentPause()
	if pause == nil || !pause.claimTrial() {
		return
	}

	flags := copyFlags(lookup) // The trial may outlast the client's request.
	doneCh := make(chan struct{})
	s.service.Go(func(ctx context.Context) {
		defer close(doneCh)
		s.runLoginTrial(ctx, pause, flags)
	})
	select {
	case <-doneCh:
	case <-time.After(breaker.TrialWait):
	}
}

// runLoginTrial tests the login, and either ends the pause or replaces it with that for the next minute.
func (s *Session) runLoginTrial(ctx context.Context, pause *loginPause, flags *wire.Request) {
	failing, err := s.findLoginFailure(ctx, pause.trialTables, flags)
	if err != nil {
		pause.releaseTrial() // The trial was interrupted, so the next lookup repeats it.
		return
	}
	if failing == nil {
		pause.end()
		return
	}

	// The two tables take turns, so that a broken query in one of them cannot make the pause permanent.
	next := &loginPause{
		tables:      pause.tables,
		trialTables: []serverTable{pause.trialTables[1], pause.trialTables[0]},
		trialAt:     time.Now().Add(loginRetryInterval),
		hasReloaded: s.service.WatchReload(ctx, loginRetryInterval),
	}
	next.begin()
}
