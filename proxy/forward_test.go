package proxy_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/proxy"
)

// The server forwards lookups in SQL tables to the stock service, which is Postfix's own proxymap(8). Each test plays that service with a
// function. The subject is the event loop, which forwards only for a client that has used the table before, so clients first call warmUp.
// In requests and replies, a bar stands for a NUL byte.

// TestForward_Replies ensures that each kind of reply reaches the client unchanged, after exactly one query.
func TestForward_Replies(t *testing.T) {
	replyByKey := map[string]string{
		"found":   found("x"),
		"missing": noKey,
		"failed":  retry,
		"long":    found(strings.Repeat("x", 100_000)), // This takes more than one read.
	}
	var queries atomic.Int32
	stock := func(conn net.Conn, key string) {
		queries.Add(1)
		writeReply(conn, replyByKey[key])
	}
	c := serveWithStock(t, proxy.Config{}, stock).dial()

	for key, reply := range replyByKey {
		c.warmUp("boxes") // An unusual reply takes the client out of the event loop.
		c.send(lookupIn("boxes", key))
		c.want(reply)
		if n := queries.Swap(0); n != 1 {
			t.Errorf("%s: the stock service got %d queries, want 1", key, n)
		}
	}
}

// TestForward_SlowReply ensures that a slow query holds up the next request of its own client, but no other client.
func TestForward_SlowReply(t *testing.T) {
	arrivedCh := make(chan struct{})
	blocked, release := context.WithCancel(t.Context())
	defer release()
	stock := func(conn net.Conn, key string) {
		close(arrivedCh) // A repeated query would panic.
		<-blocked.Done()
		echo(conn, key)
	}
	h := serveWithStock(t, proxy.Config{}, stock)
	waiting := h.dial()
	waiting.warmUp("boxes")
	waiting.send(lookupIn("boxes", "slow"))
	<-arrivedCh
	waiting.send(lookupIn("boxes", warmUpKey)) // The stock service would answer this key at once.

	// Another client gets the answers to its lookups in the meantime.
	other := h.dial()
	other.warmUp("boxes")

	release()
	waiting.want(found("slow"))
	waiting.want(found(warmUpKey))
}

// TestForward_ProcessExits ensures that a lookup is repeated if the stock process exits before the end of its reply.
func TestForward_ProcessExits(t *testing.T) {
	for name, test := range map[string]struct{ sentBeforeExit string }{
		"no reply":    {sentBeforeExit: ""},
		"half a miss": {sentBeforeExit: "status|1|"},
	} {
		t.Run(name, func(t *testing.T) {
			var attempts atomic.Int32
			stock := func(conn net.Conn, key string) {
				if attempts.Add(1) == 1 {
					writeReply(conn, test.sentBeforeExit)
					conn.Close()
					return
				}
				echo(conn, key)
			}
			c := serveWithStock(t, proxy.Config{}, stock).dial()
			c.warmUp("boxes")
			c.send(lookupIn("boxes", "ann"))
			c.want(found("ann"))
		})
	}
}

// TestForward_RepliesAreNotMixedUp ensures that clients which share the connections to the stock service get their own replies,
// and never one that was meant for a client which has hung up. Each key is unique, and comes back as its value.
func TestForward_RepliesAreNotMixedUp(t *testing.T) {
	h := serveWithStock(t, proxy.Config{}, echo)
	clients := []*client{h.dial(), h.dial(), h.dial(), h.dial()}
	for round := range 200 {
		impatient := h.dial()
		impatient.warmUp("boxes")
		impatient.send(lookupIn("boxes", "abandoned"))
		impatient.Close()
		for i, c := range clients {
			c.send(lookupIn("boxes", fmt.Sprint(round, "-", i)))
		}
		for i, c := range clients {
			c.want(found(fmt.Sprint(round, "-", i)))
		}
	}
}

// TestForward_FailingTables ensures that a table is reported from a lookup that has failed until one that is answered.
func TestForward_FailingTables(t *testing.T) {
	replyByKey := map[string]string{"found": found("x"), "missing": noKey, "failed": retry}
	h := serveWithStock(t, proxy.Config{}, func(conn net.Conn, key string) { writeReply(conn, replyByKey[key]) })
	failing := h.dial()
	other := h.dial()
	for _, key := range []string{"found", "missing"} {
		other.warmUp("boxes")
		failing.send(lookupIn("boxes", "failed"))
		failing.want(retry)
		failing.warmUp("aliases")
		if got := h.server.FailingTables(); len(got) != 1 || got[0].Table != "mysql:boxes" {
			t.Errorf("after a failure: %+v", got)
		}
		other.send(lookupIn("boxes", key))
		other.want(replyByKey[key])
		if got := h.server.FailingTables(); len(got) != 0 {
			t.Errorf("after the key %q: %+v", key, got)
		}
	}
}
