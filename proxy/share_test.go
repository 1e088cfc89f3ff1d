package proxy_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// plainCopies is twoCopies with plain queries. The table "boxes" lists the valid recipients.
type plainCopies struct{ twoCopies }

func (p plainCopies) Copies() fallback.Copies {
	copies := p.twoCopies.Copies()
	for name, c := range copies {
		c.IsShareable = true
		copies[name] = c
	}
	return copies
}

func (p plainCopies) Rule(instance string) *stale.Rule {
	rule := p.twoCopies.Rule(instance)
	rule.RecipientTables = []string{"mysql:boxes"}
	return rule
}

// TestShare_Search ensures that a second client repeats no query for a valid recipient, and all queries for any other address.
func TestShare_Search(t *testing.T) {
	for name, test := range map[string]struct {
		config      proxy.Config
		foundIn     string // the table that finds the address after the misses
		wantQueries int32
	}{
		"event loop":      {config: proxy.Config{Catalog: plainCopies{}}, foundIn: "boxes", wantQueries: 3},
		"goroutines":      {config: proxy.Config{Catalog: plainCopies{}, NoEventLoop: true}, foundIn: "boxes", wantQueries: 3},
		"not a recipient": {config: proxy.Config{Catalog: plainCopies{}}, foundIn: "elsewhere", wantQueries: 6},
		"turned off":      {config: proxy.Config{Catalog: plainCopies{}, NoSharing: true}, foundIn: "boxes", wantQueries: 6},
		"not plain":       {config: proxy.Config{Catalog: twoCopies{}}, foundIn: "boxes", wantQueries: 6},
	} {
		t.Run(name, func(t *testing.T) {
			var queries atomic.Int32
			var reply atomic.Value
			h := serveWithStock(t, test.config, func(conn net.Conn, _ string) {
				queries.Add(1)
				writeReply(conn, reply.Load().(string))
			})
			search := func(c *client, address string) {
				for _, step := range []struct{ table, key, reply string }{
					{table: "aliases", key: address, reply: noKey},
					{table: "aliases", key: address[1:], reply: noKey},
					{table: test.foundIn, key: address, reply: fromServer},
				} {
					reply.Store(step.reply)
					c.send(lookupIn(step.table, step.key))
					c.want(step.reply)
				}
			}

			// Only a round that the machine has not delayed shows what is shared.
			first, second := h.dial(), h.dial()
			counted := 0
			for domain := "a.test"; counted < 3; domain = "a" + domain {
				queries.Store(0)
				start := time.Now()
				search(first, "u@"+domain)
				search(second, "u@"+domain)
				if time.Since(start) >= 250*time.Millisecond {
					continue
				}
				counted++
				if got := queries.Load(); got != test.wantQueries {
					t.Errorf("%d queries, want %d", got, test.wantQueries)
				}
			}
		})
	}
}

// TestShare_Failure ensures that the lookup after a failure reaches the server.
func TestShare_Failure(t *testing.T) {
	var queries atomic.Int32
	c := serveWithStock(t, proxy.Config{Catalog: plainCopies{}}, func(conn net.Conn, key string) {
		if queries.Add(1) == 1 {
			writeReply(conn, "status|5|value|||")
			return
		}
		echo(conn, key)
	}).dial()
	c.send(lookupIn("boxes", newKey))
	c.want("status|5|value|||")
	c.send(lookupIn("boxes", newKey))
	c.want(found(newKey))
}

// TestShare_Refusal ensures that a value which refuses mail is not shared, because the next lookup may be for the address just created.
func TestShare_Refusal(t *testing.T) {
	for _, refusal := range []string{"REJECT unknown user", "defer_if_permit", "550 no such user", "error:no such user", "retry:later"} {
		var queries atomic.Int32
		c := serveWithStock(t, proxy.Config{Catalog: plainCopies{}}, func(conn net.Conn, _ string) {
			if queries.Add(1) == 1 {
				writeReply(conn, found(refusal))
				return
			}
			writeReply(conn, found("OK"))
		}).dial()
		c.warmUp("aliases")
		c.send(lookupIn("aliases", newKey))
		c.want(found(refusal))
		c.send(lookupIn("aliases", newKey))
		c.want(found("OK"))
	}
}
