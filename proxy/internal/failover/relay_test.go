package failover

// This file simulates a relay whose SQL server can fail. Each SQL table has a stand-in, which is the raft table that answers in an outage:
//
//	name in tests   Postfix looks up   the stand-in is
//	aliases         mysql:aliases      a fallback copy, which Postfix does not know of
//	boxes           mysql:boxes        a fallback copy
//	other           mysql:other        a fallback copy; this table has its own login, and never fails
//	migrated        raft:migrated      that table itself; while the server works, mysql:migrated answers

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// At first, each SQL table and each stand-in has only this entry.
const (
	knownKey    = "ann@a.test"
	storedValue = "stored"
)

// A testRelay makes lookups in a Site, which is the code under test.
type testRelay struct {
	t        *testing.T
	site     *Site
	database *fakeDatabase
	catalog  *fakeCatalog

	service     Service
	stopService func()
}

// withRelay runs a test on the simulated clock of package synctest, on which time.Sleep takes no real time.
func withRelay(t *testing.T, test func(*testRelay)) {
	synctest.Test(t, func(t *testing.T) {
		catalog := newFakeCatalog()
		r := &testRelay{
			t:        t,
			site:     &Site{Catalog: catalog},
			database: &fakeDatabase{value: storedValue},
			catalog:  catalog,
		}
		r.startService()
		defer func() { r.stopService() }()
		test(r)
	})
}

func (r *testRelay) startService() {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	r.service = Service{
		Stock:      r.database,
		Timeout:    time.Hour,
		Caches:     &Caches{},
		MayForward: func(string) bool { return true },
		Go:         func(work func(context.Context)) { running.Go(func() { work(ctx) }) },
	}
	r.stopService = func() {
		cancel()
		running.Wait()
	}
}

// queryOf returns what Postfix asks for a key in one of the four tables.
func queryOf(table, key string) stale.Miss {
	if table == "migrated" {
		return stale.Miss{Table: "raft:migrated", RaftTable: table, Key: []byte(key)}
	}
	return stale.Miss{Table: "mysql:" + table, Key: []byte(key)}
}

// storedAnswer returns the answer that every stand-in has for a key.
func storedAnswer(key string) fallback.Answer {
	if key != knownKey {
		return fallback.Answer{}
	}
	return fallback.Answer{Found: true, Value: storedValue}
}

// lookUp makes a lookup as package proxy does. It is safe for concurrent use.
func (r *testRelay) lookUp(table, key string) Result {
	asked := queryOf(table, key)
	raw := &wire.Request{Op: wire.Lookup, Table: []byte(asked.Table), Key: asked.Key}
	raw.Raw = raw.Append(nil)
	request := Request{Request: raw, Arrived: time.Now(), TableName: asked.Table, RaftTable: asked.RaftTable}
	session := r.site.NewSession(r.service)
	var query Query
	defer query.Close()
	if asked.RaftTable == "" {
		query.StartStock(session, request)
	} else {
		query.StartRaft(session, request, givenAnswer(storedAnswer(key)))
	}
	result, err := query.Run(r.t.Context(), nonblock.MayWait)
	if err != nil {
		r.t.Error(err)
	}
	if result.Reply.Status == wire.NoKey && session.CheckMiss(r.t.Context(), request, nonblock.MayWait) != nil {
		result.Reply.Status = wire.Retry
	}
	return result
}

// want checks who answers a lookup. That may start a test of the server in the background, for which want then waits.
func (r *testRelay) want(table, key string, origin Origin) {
	r.t.Helper()
	if got := r.lookUp(table, key).Origin; got != origin {
		r.t.Errorf("%s in %s: the origin is %v, want %v", key, table, got, origin)
	}
	synctest.Wait()
}

func (r *testRelay) useOf(table string) Use {
	return r.site.UseOf(fallback.Copy{RaftTable: table, Server: "db"})
}
