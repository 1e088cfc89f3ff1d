package proxy_test

import (
	"context"
	"iter"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// migratedNames are raft tables that have replaced the mysql tables of the same names. All are on one server.
func migratedNames() []string {
	return []string{"aliases", "boxes", "domains", "logins", "routes"}
}

// A migratedSite implements failover.Catalog and proxy.MissChecker. Its raft tables have at most ann@a.test and
// all@a.test, of which the second is overridden. They are stale, as on a node without a leader.
type migratedSite struct {
	twoCopies
	isShareable bool
	isEmptied   bool
}

func (*migratedSite) Copies() fallback.Copies { return nil }

func (s *migratedSite) State(string) (fallback.Tables, error) { return s, nil }

func (*migratedSite) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { yield([]byte("ann@a.test"), []byte("stored")) }
}

func (*migratedSite) Rule(string) *stale.Rule {
	return &stale.Rule{
		RecipientTables: []string{"raft:boxes"},
		Deciders:        map[string]stale.Decider{"raft:boxes": {DependsOn: []string{"aliases", "boxes"}}},
	}
}

func (s *migratedSite) Originals() fallback.Originals {
	originals := fallback.Originals{}
	for _, name := range migratedNames() {
		originals[name] = fallback.Original{Name: "mysql:" + name, Server: "db", IsShareable: s.isShareable, IsEmptied: s.isEmptied}
	}
	return originals
}

func (s *migratedSite) CheckMiss(_ string, miss stale.Miss) error {
	if len(s.Rule("").RejectsOrBounces(miss, s, nil)) > 0 {
		return stale.ErrUnknownRecipient
	}
	return nil
}

func (*migratedSite) IsOverridden(_ string, key []byte) bool {
	return string(key) == "all@a.test"
}

// longList returns a value that is too long for the event loop.
func longList() string {
	return strings.Repeat("ann@a.test,", 2000)
}

func (s *migratedSite) config() proxy.Config {
	raftTables := newTables()
	for _, name := range migratedNames() {
		raftTables.set(name, table{entries: map[string]string{"ann@a.test": "stored", "all@a.test": longList()}})
	}
	raftTables.set("routes", table{entries: map[string]string{}})
	return proxy.Config{Tables: raftTables, Catalog: s, Misses: s}
}

// migratedApproval approves all raft tables, and all originals but that of "logins".
func migratedApproval() *proxy.Approval {
	list := "proxy:raft:logins"
	for _, name := range []string{"aliases", "boxes", "domains", "routes"} {
		list += " proxy:raft:" + name + " proxy:mysql:" + name
	}
	return proxy.ParseApproval(list)
}

func raftLookup(table, key string) string {
	return "request|lookup|table|raft:" + table + "|flags|16384|key|" + key + "||"
}

// serveMigrated starts a server for a site, and returns a client whose further lookups the event loop forwards.
func serveMigrated(t *testing.T, site *migratedSite, reply replyFunc) *client {
	h := serveWithStockAs(t, site.config(), reply, func(svc *proxy.Service) {
		svc.Write = false
		svc.Approve(migratedApproval())
	})
	c := h.dial()
	for _, table := range []string{"aliases", "boxes"} {
		for range warmUpLookups {
			c.send(raftLookup(table, warmUpKey))
			c.want(found(warmUpKey))
		}
	}
	return c
}

// TestOriginal_Answers ensures that Postfix gets the server's answer, whatever the raft table has, unless the key is overridden.
func TestOriginal_Answers(t *testing.T) {
	var queries atomic.Int32
	c := serveMigrated(t, &migratedSite{}, func(conn net.Conn, key string) {
		queries.Add(1)
		switch key {
		case "New@a.test", "Ann@a.test":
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
		{table: "boxes", key: "Ann@a.test", reply: fromServer, queries: 1},
		{table: "boxes", key: "ann@a.test", reply: noKey, queries: 1},
		{table: "aliases", key: "All@a.test", reply: found(longList())},
		{table: "boxes", key: "New@a.test", reply: fromServer, queries: 1},
		{table: "boxes", key: "@a.test", reply: noKey, queries: 1},
		{table: "logins", key: "Ann@a.test", reply: found("stored")}, // The stock service would refuse its original.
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

// TestOriginal_Flags ensures that a client of Postfix 3.11 keeps the flags of the raft table, whatever those of the original are.
func TestOriginal_Flags(t *testing.T) {
	c := serveMigrated(t, &migratedSite{}, func(conn net.Conn, _ string) {
		writeReply(conn, "status|0|flags|32|value|live||")
	})
	c.send("request|lookup|table|raft:boxes|instance_flags|64|flags|80|key|new@a.test||")
	c.want("status|0|flags|80|value|live||")
}

// TestOriginal_Sharing ensures that the misses for a known recipient share their answers, and that those for any other do not.
func TestOriginal_Sharing(t *testing.T) {
	var queries atomic.Int32
	var isAskingBoxes atomic.Bool
	c := serveMigrated(t, &migratedSite{isShareable: true}, func(conn net.Conn, key string) {
		if key == "ann@a.test" && isAskingBoxes.Load() {
			writeReply(conn, fromServer)
			return
		}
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
			isAskingBoxes.Store(true)
			c.send(raftLookup("boxes", "ann@a.test"))
			c.want(fromServer)
			isAskingBoxes.Store(false)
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

// withOriginals runs a test on the simulated clock.
func withOriginals(t *testing.T, test func(db *stockDatabase, send messageFunc)) {
	synctest.Test(t, func(t *testing.T) {
		db := &stockDatabase{}
		svc := &proxy.Service{Passthrough: db}
		svc.Approve(migratedApproval())
		site := &migratedSite{}
		config := site.config()
		config.NoEventLoop = true
		server := proxy.New(config)
		listener := pipeListener{connCh: make(chan net.Conn, 1)}
		listener.close = sync.OnceFunc(func() { close(listener.connCh) })

		ctx, stop := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		serving.Go(func() { server.Serve(ctx, listener, svc) })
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
		test(db, func(recipient string) (string, time.Duration) {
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

// TestOriginal_Emptied ensures that the raft table answers for the misses of an emptied table, and that a key which is back counts at once.
func TestOriginal_Emptied(t *testing.T) {
	c := serveMigrated(t, &migratedSite{isEmptied: true}, func(conn net.Conn, key string) {
		if key == "back@a.test" {
			writeReply(conn, fromServer)
			return
		}
		writeReply(conn, noKey)
	})
	for key, want := range map[string]string{"ann@a.test": found("stored"), "back@a.test": fromServer, "@a.test": retry} {
		c.send(raftLookup("boxes", key))
		c.want(want)
	}
}

// TestOriginal_Outage ensures that the raft tables answer within 15 seconds after a server has begun to fail or hang. An unknown recipient
// is deferred meanwhile, the server is left alone, and it answers again when it works.
func TestOriginal_Outage(t *testing.T) {
	for name, fault := range map[string]func(*stockDatabase) *atomic.Bool{
		"refusing": func(db *stockDatabase) *atomic.Bool { return &db.isRefusing },
		"hanging":  func(db *stockDatabase) *atomic.Bool { return &db.isHanging },
	} {
		t.Run(name, func(t *testing.T) {
			withOriginals(t, func(db *stockDatabase, send messageFunc) {
				want := func(recipient, wantReply string, limit time.Duration) {
					t.Helper()
					if reply, took := send(recipient); reply != wantReply || took > limit {
						t.Errorf("%s: got %s after %v, want %s within %v", recipient, reply, took, wantReply, limit)
					}
				}
				want("new@a.test", fromServer, 0)

				fault(db).Store(true)
				want("new@a.test", retry, 15*time.Second)
				want("ann@a.test", found("stored"), 0)
				before := db.requests.Load()
				for range 100 {
					want("new@a.test", retry, 0)
				}
				if requests := db.requests.Load() - before; requests > 2 {
					t.Errorf("the failing server has got %d more requests", requests)
				}

				fault(db).Store(false)
				time.Sleep(2 * time.Second)
				want("new@a.test", fromServer, 0)
			})
		})
	}
}
