package proxy

// This file tests whether the SQL or LDAP server of a table works. It uses only real keys, because a query may fail for an invented one,
// as it does if it compares the key with an IP address. The lookups go through the stock service, Postfix's own proxymap(8), so they
// need no password, and the front end can make them without the agent.
//
// Postfix answers "not found" for some keys without contacting the server, for example if the query needs a domain and the key has none.
// Where that matters, a known key decides: one that has a value in the raft table which stands in, so that the server has found it.

import (
	"bytes"
	"context"
	"time"

	"postraft/dict"
	"postraft/proxy/internal/breaker"
)

// runTrial sends the current lookup to the server as a trial, and returns c.out with the reply appended. If the reply takes longer than
// breaker.TrialWait, runTrial fails, and the trial continues in the background.
func (c *conn) runTrial(t serverTable, trial *breaker.Trial, raw []byte) ([]byte, error) {
	stock := c.svc.Passthrough
	request := bytes.Clone(raw)
	var knownLookup []byte
	if hasFailed := !t.failingSince().IsZero(); hasFailed {
		knownLookup = c.encodeKnownLookup(t)
	}

	replyCh := make(chan []byte, 1)
	c.runInBackground(func(ctx context.Context) {
		reply, outcome := testLookup(ctx, stock, request)
		replyCh <- reply
		mayDependOnKey := outcome == breaker.Unproven || outcome == breaker.Failed
		if mayDependOnKey && knownLookup != nil {
			outcome = testKnownLookup(ctx, stock, knownLookup)
		}
		trial.End(outcome)
	})
	select {
	case reply := <-replyCh:
		if reply == nil {
			return nil, errServerFails
		}
		return append(c.out, reply...), nil
	case <-time.After(breaker.TrialWait):
		return nil, errServerFails
	}
}

// testLookup makes a lookup, and says what it shows about the server. The reply is nil if the stock service has sent none.
func testLookup(ctx context.Context, stock Passthrough, request []byte) (reply []byte, outcome breaker.Outcome) {
	start := time.Now()
	// A pooled connection may lead to a process that is waiting for another query.
	reply, err := forwardOnNewConn(ctx, stock, nil, request)
	if err != nil {
		return nil, outcomeOf(statusRetry, time.Since(start))
	}
	return reply, outcomeOf(parseStockReply(reply).status, time.Since(start))
}

// testKnownLookup is testLookup for a known key. Such a key reaches the server, even if it has been deleted since.
func testKnownLookup(ctx context.Context, stock Passthrough, request []byte) breaker.Outcome {
	_, outcome := testLookup(ctx, stock, request)
	if outcome == breaker.Unproven {
		return breaker.Works
	}
	return outcome
}

// outcomeOf interprets the status and the duration of a lookup.
func outcomeOf(s status, took time.Duration) breaker.Outcome {
	isSlow := took >= slowLookup
	switch {
	case s == statusRetry && isSlow:
		return breaker.Hung
	case s == statusRetry:
		return breaker.Failed
	case s == statusOK || isSlow:
		return breaker.Works
	default:
		return breaker.Unproven
	}
}

// encodeKnownLookup returns the lookup of a known key, or nil if there is none.
func (c *conn) encodeKnownLookup(t serverTable) []byte {
	fallbacks := c.s.cfg.Fallbacks
	stored, err := fallbacks.State(t.standIn.Table)
	if err != nil {
		return nil
	}
	for key := range fallbacks.Copies().Resolving(stored).Entries(t.standIn.Table) {
		return c.req.appendSimilarLookup(nil, t.stockName, key)
	}
	return nil
}

// appendSimilarLookup appends a lookup with the protocol version and the flags of r. The stock service then uses the table that it has
// opened for r, instead of opening it again with other flags.
func (r *request) appendSimilarLookup(dst []byte, table string, key []byte) []byte {
	encoded := appendBytes(dst, "request", []byte("lookup"))
	encoded = appendBytes(encoded, "table", []byte(table))
	if r.postfix311 { // Postfix 3.11 has added this attribute.
		encoded = appendUint(encoded, "instance_flags", uint32(r.instanceFlags))
	}
	// Without the flag Fixed, the stock service might skip the lookup.
	encoded = appendUint(encoded, "flags", uint32(r.flags|r.instanceFlags|dict.Fixed))
	encoded = appendBytes(encoded, "key", key)
	return appendEnd(encoded)
}
