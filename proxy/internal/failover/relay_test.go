package failover

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/dict/testkit"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

const knownKey = "ann@a.test"

// A testRelay has a Site with its Catalog and its database. The tables mysql:aliases, mysql:boxes and mysql:other have fallback copies,
// and raft:migrated has the original mysql:migrated. Each has only the knownKey.
type testRelay struct {
	t    *testing.T
	site *Site

	// These describe the stand-ins. A test changes them only between two lookups.
	rule            *stale.Rule
	sameLogin       []string
	isEmptied       bool
	isOverridden    bool
	isDeletedDomain bool
	isContradicted  bool
	isLoginRefused  bool
	lacksKnownKey   bool

	isFailing atomic.Bool  // the database fails, except for mysql:other
	failures  atomic.Int64 // the queries that have failed
	liveValue string       // of the knownKey; empty if the server does not find it

	service     Service
	stopService func()
}

// withRelay runs a test on the simulated clock.
func withRelay(t *testing.T, test func(*testRelay)) {
	testkit.InBubble(t, func(t *testing.T) {
		r := &testRelay{t: t, liveValue: "stored", sameLogin: []string{"aliases", "boxes", "migrated"}}
		r.rule = &stale.Rule{Copies: []string{"aliases", "boxes", "other"}}
		r.site = &Site{Catalog: r}
		r.startService()
		defer func() { r.stopService() }()
		test(r)
	})
}

func (r *testRelay) startService() {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	r.service = Service{
		Stock:      r,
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

// reloadPostfix replaces the service, as the restart of the front end does.
func (r *testRelay) reloadPostfix() {
	r.stopService()
	r.startService()
}

// Forward implements stock.Forwarder. Like Postfix for a query with %d, it answers a key without "@" by itself.
func (r *testRelay) Forward(_ context.Context, dst, raw []byte) ([]byte, error) {
	request := string(raw)
	reply := "status|1|value|||"
	switch {
	case !strings.Contains(request, "@"):
	case r.isFailing.Load() && !strings.Contains(request, "mysql:other"):
		r.failures.Add(1)
		reply = "status|2|value|||"
	case strings.Contains(request, knownKey) && r.liveValue != "":
		reply = "status|0|value|" + r.liveValue + "||"
	}
	return append(dst, strings.ReplaceAll(reply, "|", "\x00")...), nil
}

func queryOf(table, key string) stale.Miss {
	if table == "migrated" {
		return stale.Miss{Table: "raft:migrated", RaftTable: table, Key: []byte(key)}
	}
	return stale.Miss{Table: "mysql:" + table, Key: []byte(key)}
}

func storedAnswer(key string) fallback.Answer {
	if key != knownKey {
		return fallback.Answer{}
	}
	return fallback.Answer{Found: true, Value: "stored"}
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

// want checks who answers a lookup, and waits for its trial, if it has started one.
func (r *testRelay) want(table, key string, origin Origin) {
	r.t.Helper()
	if got := r.lookUp(table, key).Origin; got != origin {
		r.t.Errorf("%s in %s: the origin is %v, want %v", key, table, got, origin)
	}
	synctest.Wait()
}

func (r *testRelay) useOf(table string) Use {
	return r.site.UseOf(fallback.Copy{Table: table, Server: "db"})
}

// The remaining methods implement Catalog and fallback.Tables.

func (r *testRelay) Copies() fallback.Copies {
	copies := fallback.Copies{}
	for _, name := range []string{"aliases", "boxes", "other"} {
		copies["mysql:"+name] = fallback.Copy{Table: name, Definition: "q", Server: "db", IsEmptied: r.isEmptied}
	}
	return copies
}

func (r *testRelay) Originals() fallback.Originals {
	return fallback.Originals{"migrated": {Name: "mysql:migrated", Server: "db", IsEmptied: r.isEmptied}}
}

func (r *testRelay) State(string) (fallback.Tables, error) { return r, nil }
func (r *testRelay) Rule(string) *stale.Rule               { return r.rule }
func (r *testRelay) IsOverridden(_ string, key []byte) bool {
	return r.isOverridden && string(key) == knownKey
}
func (r *testRelay) IsDeletedDomain(string, []byte) bool { return r.isDeletedDomain }
func (r *testRelay) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool {
	return r.isContradicted
}
func (r *testRelay) IsLoginRefused(string) bool { return r.isLoginRefused }

func (*testRelay) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {}

func (r *testRelay) TablesWithSameLogin(raftTable string) []string {
	if slices.Contains(r.sameLogin, raftTable) {
		return r.sameLogin
	}
	return []string{raftTable}
}

func (*testRelay) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	entries := map[string]string{"{definition}": "q", "{user}@{domain}": "NOKEY", "@{domain}": "NOKEY", "{user}": "NOKEY", knownKey: "OK stored"}
	text, found := entries[string(key)]
	return []byte(text), found, nil
}

func (r *testRelay) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if !r.lacksKnownKey {
			yield([]byte(knownKey), []byte("OK stored"))
		}
	}
}
