package failover

// This file keeps Postfix's lookups from locking its database account after a change of the password.
//
// Servers lock an account after a few failed logins. Plain Postfix makes few, because it defers a message at the first table that fails.
// With postraft, a replicated copy of that table answers instead. So the message continues through all other tables, and each of them
// would log in with the wrong password. To prevent that, all tables with that login are paused, which means that only their copies answer.
//
// A copy may be outdated, so a login that works must not be paused. But proxymap(8) does not say why a lookup has failed. The steps are:
//
//  1. A lookup fails, for example in alias.cf, and the server has refused the login in that file to an agent, or the login is new and
//     untested. That is no proof yet, because Postfix keeps its previous password until it is reloaded, and the key may be at fault.
//  2. Another key is looked up in a second table with that login, such as mailbox.cf. If that fails too, the pause begins. A timeout
//     does not count, because the table may only be locked.
//  3. Once a minute, a lookup in one of those two tables tests the login again. That is called a trial.
//  4. The pause ends when a trial works, or when Postfix is reloaded.
//
// Steps 1 and 2 run in the goroutine of the failed lookup. It holds the server's loginTest, a gate at which other lookups wait briefly.
// Step 3 runs in a goroutine of its own, which is started by the one lookup that claims the trial.

import (
	"context"
	"time"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/wire"
)

// loginRetryInterval is the time between two trials. It equals the default of Postfix's retry_interval.
const loginRetryInterval = time.Minute

// loginTestWait is how long step 2 holds other lookups back. A server refuses a login quickly, so a longer test probably has another cause.
const loginTestWait = 2 * time.Second

// askUnlessPaused returns the server's reply to a lookup, or errServerFails if the table is paused.
func (q *Query) askUnlessPaused(ctx context.Context) (wire.Reply, error) {
	table := q.table
	lookup := q.request.Request

	// If the event loop has sent the lookup already, it is too late to hold it back.
	if !q.call.IsSent() {
		table.server.loginTest.wait(ctx)
		q.session.runLoginTrialIfDue(table, lookup)
		if table.isPaused() {
			// The circuit breaker, which tracks the failures of a server, has no part in a pause. But "postraft status" learns from it
			// which tables are answered by their copies, so a paused lookup counts as a failure.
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
	if !first.server.loginTest.tryBegin(loginTestWait) {
		first.server.loginTest.wait(ctx)
		return
	}
	defer first.server.loginTest.end()
	if first.isPaused() {
		return
	}

	others := s.otherTablesWithLogin(first)
	result, second := s.testLogin(ctx, others, failed)
	if result == loginFails {
		s.pauseUntilNextTrial(ctx, append(others, first), []serverTable{second, first})
	}
}

// pauseUntilNextTrial pauses tables, in place of any earlier pause. The trial will use the first of trialTables that can be tested.
func (s *Session) pauseUntilNextTrial(ctx context.Context, tables, trialTables []serverTable) {
	pause := &loginPause{
		tables:      tables,
		trialTables: trialTables,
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

	request := requestWithoutKey(lookup) // The trial may outlast the client's request.
	doneCh := make(chan struct{})
	s.service.Go(func(ctx context.Context) {
		defer close(doneCh)
		s.runLoginTrial(ctx, pause, request)
	})
	select {
	case <-doneCh:
	case <-time.After(breaker.TrialWait):
	}
}

// runLoginTrial tests the login, and either ends the pause or replaces it with that for the next minute.
func (s *Session) runLoginTrial(ctx context.Context, pause *loginPause, request *wire.Request) {
	result, _ := s.testLogin(ctx, pause.trialTables, request)
	switch result {
	case loginTestInterrupted:
		pause.releaseTrial() // The next lookup repeats the trial.
	case loginWorks, loginUntestable:
		pause.end() // Only a proven failure justifies answers from a copy.
	case loginFails, loginTestUnanswered:
		// The two tables take turns, so that a broken query or a lock in one of them cannot make the pause permanent.
		swapped := []serverTable{pause.trialTables[1], pause.trialTables[0]}
		s.pauseUntilNextTrial(ctx, pause.tables, swapped)
	}
}
