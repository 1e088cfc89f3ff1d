package failover

// This file tests whether a failed SQL or LDAP server has recovered. A trial is a client's lookup that the circuit breaker lets through
// for that purpose. Only real keys are used, because a query may fail for an invented one, as it does if it compares the key with an IP
// address. The lookups go through Postfix's own proxymap(8), so they need no password.
//
// A trial can be inconclusive. Postfix answers "not found" for some keys without contacting the server, for example if the query needs a
// domain and the key has none. A known key then decides: one that the last sync has found on the server.

import (
	"bytes"
	"context"
	"time"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
)

// runTrial sends the lookup to the server as a trial. If the reply takes longer than breaker.TrialWait, runTrial fails, and the trial
// continues in the background.
func (q *Query) runTrial(trial *breaker.Trial) (wire.Reply, error) {
	// The trial may outlast the query, so it must refer to none of the query's memory.
	site := q.session.site
	service := q.session.service.Stock
	table := q.table
	forwarded := bytes.Clone(q.forwarded)

	// A table also gets trials while another one on its server hangs. It then has no failure to disprove, and needs no second query.
	var knownLookup *wire.Request
	if hasFailed := !q.table.failingSince().IsZero(); hasFailed {
		knownLookup = site.knownLookup(q.table, q.request.Request)
	}

	replyCh := make(chan wire.Reply, 1)
	q.session.service.Go(func(ctx context.Context) {
		reply, diagnosis := probe(ctx, service, forwarded)
		replyCh <- reply
		mayDependOnKey := diagnosis == breaker.Unproven || diagnosis == breaker.Failed
		// The agent may have learned of a refused login during the trial. The known key would then cause another failed login.
		if mayDependOnKey && knownLookup != nil && !site.isLoginRefused(table) {
			diagnosis = probeKnownKey(ctx, service, table, knownLookup)
		}
		// While the table is emptied, its outage continues although the server answers.
		if diagnosis == breaker.Works && !table.config.IsEmptied {
			table.recordServerAnswer(time.Now())
		}
		trial.End(diagnosis)
	})
	select {
	case reply := <-replyCh:
		return reply, nil
	case <-time.After(breaker.TrialWait):
		return wire.Reply{}, errServerFails
	}
}

// probe makes a lookup, and says what it shows about the server. If proxymap(8) does not reply, the status is Retry.
func probe(ctx context.Context, service stock.Forwarder, lookup []byte) (wire.Reply, breaker.Outcome) {
	start := time.Now()
	reply := wire.Reply{Status: wire.Retry}
	if list, err := stock.ForwardOnNewConn(ctx, service, lookup); err == nil {
		reply = wire.ParseReply(list, wire.Lookup)
	}
	return reply, diagnose(reply.Status, time.Since(start))
}

// diagnose says what the status and the duration of a lookup show about its server.
func diagnose(status wire.Status, took time.Duration) breaker.Outcome {
	isSlow := took >= slowLookup
	switch {
	case status == wire.Retry && isSlow:
		return breaker.Hung
	case status == wire.Retry:
		return breaker.Failed
	case status == wire.OK || isSlow: // Postfix's own answers are quick, so a slow miss has come from the server.
		return breaker.Works
	default:
		return breaker.Unproven
	}
}
