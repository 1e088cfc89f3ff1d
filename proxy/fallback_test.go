package proxy_test

import (
	"context"
	"io"
	"iter"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
	"postraft/proxy/internal/failover"
)

// plainCatalog has those methods of a failover.Catalog that most tests do not need. It knows no original and no reason to defer a key.
type plainCatalog struct{}

func (plainCatalog) Originals() fallback.Originals                              { return nil }
func (plainCatalog) IsOverridden(string, []byte) bool                           { return false }
func (plainCatalog) IsDeletedDomain(string, []byte) bool                        { return false }
func (plainCatalog) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool { return false }
func (plainCatalog) IsLoginRefused(string) bool                                 { return false }

func (plainCatalog) CompareAnswers(fallback.Copy, []byte, fallback.Answer, fallback.Answer, error) {}

// twoCopies implements failover.Catalog for the tables mysql:aliases and mysql:boxes, which are on one server. Both copies know only
// ann@a.test, and the second table decides about recipients.
type twoCopies struct{ plainCatalog }

func (twoCopies) Copies() fallback.Copies {
	return fallback.Copies{
		"mysql:aliases": {RaftTable: "aliases", QueryDigest: "q", Server: "db"},
		"mysql:boxes":   {RaftTable: "boxes", QueryDigest: "q", Server: "db"},
	}
}

func (c twoCopies) State(string) (fallback.Tables, error) { return c, nil }

func (twoCopies) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	entries := map[string]string{"{definition}": "q", "{control}": "control@a.test", "{user}@{domain}": "NOKEY", "@{domain}": "NOKEY",
		"ann": "NOKEY", "ann@a.test": "OK copied"}
	text, found := entries[string(key)]
	return []byte(text), found, nil
}

func (twoCopies) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { yield([]byte("ann@a.test"), []byte("OK copied")) }
}

func (twoCopies) Rule(string) *stale.Rule {
	both := []string{"aliases", "boxes"}
	return &stale.Rule{WithCopies: &stale.Rule{Copies: both, Deciders: map[string]stale.Decider{"mysql:boxes": {DependsOn: both}}}}
}

// A stockDatabase implements proxy.Passthrough. It finds every key but the catch-all, and takes a minute for slow@a.test. Like Postfix, it
// answers a key without a domain itself.
type stockDatabase struct {
	isRefusing atomic.Bool
	isHanging  atomic.Bool
	isEmpty    atomic.Bool
	isLocked   atomic.Bool // only the table "aliases" hangs
	requests   atomic.Int64
	blocked    atomic.Int64 // requests that have hung, each of which would block a process
}

func (d *stockDatabase) Forward(ctx context.Context, dst, raw []byte) ([]byte, error) {
	d.requests.Add(1)
	request := string(raw)
	reply := func(text string) ([]byte, error) { return append(dst, strings.ReplaceAll(text, "|", "\x00")...), nil }
	if !strings.Contains(request, "@") {
		return reply(noKey)
	}
	hangs := func() bool { return d.isHanging.Load() || d.isLocked.Load() && strings.Contains(request, "aliases") }
	if hangs() {
		d.blocked.Add(1)
	}
	start := time.Now()
	for hangs() || strings.Contains(request, "slow@") && time.Since(start) < time.Minute {
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			return dst, ctx.Err()
		}
	}
	switch {
	case d.isRefusing.Load() || strings.Contains(request, "control@") || strings.Contains(request, "poison@"):
		return reply(retry)
	case d.isEmpty.Load() || strings.Contains(request, "\x00@"):
		return reply(noKey)
	default:
		return reply(fromServer)
	}
}

// A pipeListener accepts connections in memory, so that the server can run on the simulated clock.
type pipeListener struct {
	connCh chan net.Conn
	close  func()
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.connCh; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	l.close()
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

// The replies of the tests.
const (
	fromServer = "status|0|value|live||"
	fromCopy   = "status|0|value|copied||"
	noKey      = "status|1|value|||"
	retry      = "status|2|value|||"
)

// withCopies runs a test on the simulated clock. Its function want makes a lookup on a new connection, checks the reply, and returns
// how long that took.
func withCopies(t *testing.T, test func(db *stockDatabase, want func(table, key, reply string) time.Duration)) {
	withFallbacks(t, twoCopies{}, test)
}

// withFallbacks is withCopies for a variant of twoCopies.
func withFallbacks(t *testing.T, copies failover.Catalog, test func(db *stockDatabase, want func(table, key, reply string) time.Duration)) {
	synctest.Test(t, func(t *testing.T) {
		db := &stockDatabase{}
		svc := &proxy.Service{Passthrough: db}
		svc.Approve(proxy.ParseApproval("proxy:mysql:aliases proxy:mysql:boxes"))
		listener := pipeListener{connCh: make(chan net.Conn, 1)}
		listener.close = sync.OnceFunc(func() { close(listener.connCh) })

		ctx, stop := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		serving.Go(func() { proxy.New(proxy.Config{Catalog: copies, NoEventLoop: true}).Serve(ctx, listener, svc) })
		defer time.Sleep(time.Minute) // The server's timers expire.
		defer serving.Wait()
		defer stop()

		test(db, func(table, key, want string) time.Duration {
			t.Helper()
			client, accepted := net.Pipe()
			defer client.Close()
			listener.connCh <- accepted
			start := time.Now()
			request := "request|lookup|table|mysql:" + table + "|flags|16384|key|" + key + "||"
			if _, err := io.WriteString(client, strings.ReplaceAll(request, "|", "\x00")); err != nil {
				t.Fatal(err)
			}
			buffer := make([]byte, 100)
			n, err := client.Read(buffer)
			if got := strings.ReplaceAll(string(buffer[:n]), "\x00", "|"); got != want {
				t.Fatalf("%s in %s: got %s (%v), want %s", key, table, got, err, want)
			}
			return time.Since(start)
		})
	})
}

// TestFallback_Refused ensures that the copy answers at once while the server fails, that it rejects no recipient, and that the first lookup
// after a quiet time finds the server again.
func TestFallback_Refused(t *testing.T) {
	withCopies(t, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		want("boxes", "bob@a.test", fromServer)
		want("boxes", "@a.test", noKey)

		db.isRefusing.Store(true)
		want("boxes", "Ann@a.test", fromCopy)
		want("boxes", "new@a.test", noKey)
		want("boxes", "@a.test", retry)
		want("boxes", "josé@a.test", retry)
		before := db.requests.Load()
		want("boxes", "ann@a.test", fromCopy)
		if db.requests.Load() != before {
			t.Error("a server that is known to fail was asked again at once")
		}

		db.isRefusing.Store(false)
		time.Sleep(time.Hour)
		want("boxes", "new@a.test", fromServer)
		want("boxes", "@a.test", noKey)
	})
}

// emptiedCopies is twoCopies after a sync has found both tables emptied.
type emptiedCopies struct{ twoCopies }

func (e emptiedCopies) Copies() fallback.Copies {
	copies := e.twoCopies.Copies()
	for name, described := range copies {
		described.IsEmptied = true
		copies[name] = described
	}
	return copies
}

// TestFallback_Emptied ensures that the copy answers for the misses of an emptied table, and that a key which is back counts at once.
func TestFallback_Emptied(t *testing.T) {
	withFallbacks(t, emptiedCopies{}, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isEmpty.Store(true)
		want("boxes", "ann@a.test", fromCopy)
		want("boxes", "@a.test", retry)

		db.isEmpty.Store(false)
		want("boxes", "ann@a.test", fromServer)
	})
}

// unusableCopies is twoCopies with one copy that can answer no key.
type unusableCopies struct {
	twoCopies
	boxes    fallback.Copy
	stateErr error
}

func (u unusableCopies) Copies() fallback.Copies {
	return fallback.Copies{"mysql:boxes": u.boxes}
}

func (u unusableCopies) State(string) (fallback.Tables, error) { return u.twoCopies, u.stateErr }

// TestFallback_Unusable ensures that a copy which can answer no key never takes a lookup from a server that is only slow.
func TestFallback_Unusable(t *testing.T) {
	for name, copies := range map[string]unusableCopies{
		"distrusted":  {boxes: fallback.Copy{RaftTable: "boxes", QueryDigest: "q", IsDistrusted: true}},
		"other query": {boxes: fallback.Copy{RaftTable: "boxes", QueryDigest: "other"}},
		"unavailable": {boxes: fallback.Copy{RaftTable: "boxes", QueryDigest: "q"}, stateErr: dict.ErrRetry},
	} {
		t.Run(name, func(t *testing.T) {
			withFallbacks(t, copies, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
				db.isHanging.Store(true)
				time.AfterFunc(time.Minute, func() { db.isHanging.Store(false) })
				want("boxes", "ann@a.test", fromServer)

				db.isRefusing.Store(true)
				want("boxes", "ann@a.test", retry)
			})
		})
	}
}

// copiesWithRule is twoCopies with another rule.
type copiesWithRule struct {
	twoCopies
	rule *stale.Rule
}

func (c copiesWithRule) Rule(string) *stale.Rule { return c.rule }

// TestFallback_UnknownUse ensures that a copy defers each miss unless the rule knows how Postfix uses that very copy.
func TestFallback_UnknownUse(t *testing.T) {
	for name, rule := range map[string]*stale.Rule{
		"no rule":            nil,
		"rule of no copy":    {},
		"rule of other copy": {WithCopies: &stale.Rule{Copies: []string{"aliases"}}},
	} {
		t.Run(name, func(t *testing.T) {
			withFallbacks(t, copiesWithRule{rule: rule}, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
				db.isRefusing.Store(true)
				want("boxes", "ann@a.test", fromCopy)
				want("boxes", "new@a.test", retry)
			})
		})
	}
}

// TestFallback_ReturnWithinSearch ensures that a recipient whom a copy has missed is not rejected by a server that has just returned.
func TestFallback_ReturnWithinSearch(t *testing.T) {
	withCopies(t, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isRefusing.Store(true)
		want("aliases", "new@a.test", noKey)
		db.isRefusing.Store(false)
		want("boxes", "@a.test", retry)
	})
}

// TestFallback_Hang ensures that a server which hangs delays one lookup, and not one in each of its tables, and that it is not flooded.
func TestFallback_Hang(t *testing.T) {
	withCopies(t, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isHanging.Store(true)
		took := want("aliases", "ann@a.test", fromCopy) + want("boxes", "ann@a.test", fromCopy)
		if took > 10*time.Second {
			t.Errorf("the lookups have taken %v", took)
		}
		for range 3600 {
			time.Sleep(time.Second)
			want("boxes", "ann@a.test", fromCopy)
		}
		if requests := db.requests.Load(); requests > 10 {
			t.Errorf("%d requests have reached the stock service within an hour", requests)
		}

		db.isHanging.Store(false)
		time.Sleep(time.Second)
		want("aliases", "ann@a.test", fromServer)
	})
}

// TestFallback_FailingKey ensures that a key for which the query fails does not take its table from the server.
func TestFallback_FailingKey(t *testing.T) {
	withCopies(t, func(_ *stockDatabase, want func(table, key, reply string) time.Duration) {
		for range 3 {
			want("aliases", "poison@a.test", noKey)
		}
		want("aliases", "new@a.test", fromServer)
	})
}

// TestFallback_LongLock ensures that a locked table blocks few processes however many clients need it, that a key which Postfix answers
// itself does not pass for the end of the lock, and that the other table stays on the server.
func TestFallback_LongLock(t *testing.T) {
	withCopies(t, func(db *stockDatabase, want func(table, key, reply string) time.Duration) {
		db.isLocked.Store(true)
		var clients sync.WaitGroup
		for range 100 {
			clients.Go(func() { want("aliases", "ann@a.test", fromCopy) })
		}
		clients.Wait()
		atFirst := db.blocked.Swap(0)

		for range 720 {
			time.Sleep(5 * time.Second)
			want("boxes", "new@a.test", fromServer)
			want("aliases", "ann", noKey)
			if took := want("aliases", "ann@a.test", fromCopy); took > time.Second {
				t.Fatalf("a lookup has taken %v", took)
			}
		}
		if later := db.blocked.Load(); atFirst > 40 || later > 6 {
			t.Errorf("%d processes were blocked at first, and %d more within an hour", atFirst, later)
		}

		db.isLocked.Store(false)
		time.Sleep(time.Second)
		want("aliases", "new@a.test", fromServer)
	})
}

// TestFallback_SlowQuery ensures that a slow lookup gets the server's answer, as long as the server answers others.
func TestFallback_SlowQuery(t *testing.T) {
	withCopies(t, func(_ *stockDatabase, want func(table, key, reply string) time.Duration) {
		want("boxes", "slow@a.test", fromServer)
		want("boxes", "ann@a.test", fromServer)
	})
}
