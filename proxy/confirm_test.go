package proxy_test

import (
	"context"
	"iter"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/dict/testkit"
	"postraft/proxy"
)

// confirmedNames are raft tables that have replaced the mysql tables of the same names. All are on one server.
func confirmedNames() []string {
	return []string{"aliases", "boxes", "domains", "logins", "routes"}
}

// A confirmedSite implements proxy.Confirmer and proxy.MissChecker. Its raft tables have at most ann@a.test and all@a.test.
// Like the agent, it defers the last lookup for a recipient while a miss is unconfirmed.
type confirmedSite struct {
	twoCopies
	server      *proxy.Server
	isShareable bool
}

func (*confirmedSite) Copies() fallback.Copies { return nil }

func (s *confirmedSite) State(string) (fallback.Tables, error) { return s, nil }

func (*confirmedSite) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { yield([]byte("ann@a.test"), []byte("stored")) }
}

func (*confirmedSite) Rule(string) *stale.Rule {
	return &stale.Rule{RecipientTables: []string{"raft:boxes"}}
}

func (s *confirmedSite) Originals() fallback.Originals {
	originals := fallback.Originals{}
	for _, name := range confirmedNames() {
		originals[name] = fallback.Original{Name: "mysql:" + name, Server: "db", IsShareable: s.isShareable}
	}
	return originals
}

func (s *confirmedSite) CheckMiss(_ string, miss stale.Miss) error {
	if miss.Key[0] == '@' && len(s.server.UnconfirmedTables()) > 0 {
		return stale.ErrUnknownRecipient
	}
	return nil
}

// longList returns a value that is too long for the event loop.
func longList() string {
	return strings.Repeat("ann@a.test,", 2000)
}

func (s *confirmedSite) config() proxy.Config {
	raftTables := newTables()
	for _, name := range confirmedNames() {
		raftTables.set(name, table{entries: map[string]string{"ann@a.test": "stored", "all@a.test": longList()}})
	}
	raftTables.set("routes", table{entries: map[string]string{}})
	return proxy.Config{Tables: raftTables, Fallbacks: s, Misses: s}
}

// confirmedApproval approves all raft tables, and all originals but that of "logins".
func confirmedApproval() *proxy.Approval {
	list := "proxy:raft:logins"
	for _, name := range []string{"aliases", "boxes", "domains", "routes"} {
		list += " proxy:raft:" + name + " proxy:mysql:" + name
	}
	return proxy.ParseApproval(list)
}

func raftLookup(table, key string) string {
	return "request|lookup|table|raft:" + table + "|flags|16384|key|" + key + "||"
}

// serveConfirmed starts a server for a site, and returns a client whose further confirmations the event loop forwards.
func serveConfirmed(t *testing.T, site *confirmedSite, reply replyFunc) *client {
	h := serveWithStockAs(t, site.config(), reply, func(svc *proxy.Service) {
		svc.Write = false
		svc.Approve(confirmedApproval())
	})
	site.server = h.server
	c := h.dial()
	for _, table := range []string{"aliases", "boxes"} {
		for range warmUpLookups {
			c.send(raftLookup(table, warmUpKey))
			c.want(found(warmUpKey))
		}
	}
	return c
}

// TestConfirm_Answers ensures that only a miss reaches the server, and that Postfix gets the server's answer to it.
func TestConfirm_Answers(t *testing.T) {
	var queries atomic.Int32
	c := serveConfirmed(t, &confirmedSite{}, func(conn net.Conn, key string) {
		queries.Add(1)
		switch key {
		case "New@a.test":
			writeReply(conn, fromServer)
		case "broken@a.test":
			writeReply(conn, "status|5|value|||")
		default:
			writeReply(conn, noKey)
		}
	})
	for _, step := range []struct {
		table, key, reply string
		queries           int32
	}{
		{table: "boxes", key: "Ann@a.test", reply: found("stored")},
		{table: "aliases", key: "all@a.test", reply: found(longList())},
		{table: "boxes", key: "New@a.test", reply: fromServer, queries: 1},
		{table: "boxes", key: "@a.test", reply: noKey, queries: 1},
		{table: "logins", key: "New@a.test", reply: noKey}, // The stock service would refuse its original.
		{table: "aliases", key: "broken@a.test", reply: noKey, queries: 1},
		{table: "boxes", key: "@a.test", reply: retry, queries: 1},
	} {
		c.send(raftLookup(step.table, step.key))
		c.want(step.reply)
		if got := queries.Swap(0); got != step.queries {
			t.Errorf("%s in %s: %d queries, want %d", step.key, step.table, got, step.queries)
		}
	}
}

// TestConfirm_Flags ensures that a client of Postfix 3.11 keeps the flags of the raft table, whatever those of the original are.
func TestConfirm_Flags(t *testing.T) {
	c := serveConfirmed(t, &confirmedSite{}, func(conn net.Conn, _ string) {
		writeReply(conn, "status|0|flags|32|value|live||")
	})
	c.send("request|lookup|table|raft:boxes|instance_flags|64|flags|80|key|new@a.test||")
	c.want("status|0|flags|80|value|live||")
}

// TestConfirm_Sharing ensures that the misses for a known recipient share their confirmations, and that those for any other do not.
func TestConfirm_Sharing(t *testing.T) {
	var queries atomic.Int32
	c := serveConfirmed(t, &confirmedSite{isShareable: true}, func(conn net.Conn, _ string) {
		queries.Add(1)
		writeReply(conn, noKey)
	})
	for range 3 {
		c.send(raftLookup("boxes", "new@a.test"))
		c.want(noKey)
	}
	if got := queries.Load(); got != 3 {
		t.Errorf("3 lookups of an unknown recipient have made %d queries", got)
	}

	// Only a round that the machine has not delayed shows what is shared.
	for isCounted := false; !isCounted; {
		queries.Store(0)
		start := time.Now()
		for range 3 {
			c.send(raftLookup("boxes", "ann@a.test"))
			c.want(found("stored"))
			c.send(raftLookup("routes", "ann@a.test"))
			c.want(noKey)
		}
		isCounted = time.Since(start) < 250*time.Millisecond
	}
	if got := queries.Load(); got > 1 {
		t.Errorf("3 lookups for a known recipient have made %d queries", got)
	}
}

// A messageFunc makes the lookups for one recipient, and returns the last reply and how long they took.
type messageFunc func(recipient string) (reply string, took time.Duration)

// withConfirmations runs a test on the simulated clock.
func withConfirmations(t *testing.T, test func(db *stockDatabase, server *proxy.Server, send messageFunc)) {
	testkit.InBubble(t, func(t *testing.T) {
		db := &stockDatabase{}
		svc := &proxy.Service{Passthrough: db}
		svc.Approve(confirmedApproval())
		site := &confirmedSite{}
		config := site.config()
		config.NoEventLoop = true
		site.server = proxy.New(config)
		listener := pipeListener{connCh: make(chan net.Conn, 1)}
		listener.close = sync.OnceFunc(func() { close(listener.connCh) })

		ctx, stop := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		serving.Go(func() { site.server.Serve(ctx, listener, svc) })
		defer time.Sleep(time.Minute) // The server's timers expire.
		defer serving.Wait()
		defer stop()

		client, accepted := net.Pipe()
		defer client.Close()
		listener.connCh <- accepted
		lookUp := func(table, key string) string {
			writeReply(client, raftLookup(table, key))
			buffer := make([]byte, 100)
			n, _ := client.Read(buffer)
			return strings.ReplaceAll(string(buffer[:n]), "\x00", "|")
		}
		test(db, site.server, func(recipient string) (string, time.Duration) {
			start := time.Now()
			for _, table := range []string{"domains", "routes", "aliases", "routes", "aliases"} {
				lookUp(table, "@a.test")
			}
			reply := lookUp("boxes", recipient)
			if reply == noKey {
				reply = lookUp("boxes", "@a.test")
			}
			return reply, time.Since(start)
		})
	})
}

// TestConfirm_Outage ensures that a server that fails or hangs makes its tables stale at once, delays no message by two seconds, is left
// alone meanwhile, and is asked again when it works.
func TestConfirm_Outage(t *testing.T) {
	for name, fault := range map[string]func(*stockDatabase) *atomic.Bool{
		"refusing": func(db *stockDatabase) *atomic.Bool { return &db.isRefusing },
		"hanging":  func(db *stockDatabase) *atomic.Bool { return &db.isHanging },
	} {
		t.Run(name, func(t *testing.T) {
			withConfirmations(t, func(db *stockDatabase, server *proxy.Server, send messageFunc) {
				want := func(recipient, wantReply string, limit time.Duration) {
					t.Helper()
					if reply, took := send(recipient); reply != wantReply || took > limit {
						t.Errorf("%s: got %s after %v, want %s within %v", recipient, reply, took, wantReply, limit)
					}
				}
				want("new@a.test", fromServer, 0)

				fault(db).Store(true)
				want("new@a.test", retry, 2*time.Second)
				want("ann@a.test", found("stored"), 0)
				before := db.requests.Load()
				for range 100 {
					want("new@a.test", retry, 0)
				}
				if requests := db.requests.Load() - before; requests > 2 {
					t.Errorf("the failing server has got %d more requests", requests)
				}
				time.Sleep(time.Second)
				if since := server.UnconfirmedTables()["boxes"]; since.IsZero() {
					t.Error("the table is not reported as failing")
				}

				fault(db).Store(false)
				time.Sleep(2 * time.Second)
				want("new@a.test", fromServer, 0)
				time.Sleep(15 * time.Second)
				if tables := server.UnconfirmedTables(); len(tables) > 0 {
					t.Errorf("still stale: %v", tables)
				}
			})
		})
	}
}
