package proxy_test

// These tests send a seeded sequence of requests while a database answers, fails, hangs and returns. They compare the replies, and the
// queries that reach the database, with the recordings in testdata. After an intended change, run them with UPDATE_RECORDINGS=1, and
// review the difference.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/testkit"
	"postraft/dict/fallback"
	"postraft/proxy"
)

func pick[T any](random *rand.Rand, choices ...T) T {
	return choices[random.IntN(len(choices))]
}

func randomTable(random *rand.Rand) string {
	return pick(random, "raft:aliases", "raft:boxes", "raft:boxes", "mysql:lists", "mysql:users", "mysql:users", "mysql:elsewhere", "raft:local")
}

func randomLookup(random *rand.Rand) string {
	flags := pick(random, "flags|16384", "flags|16384", "instance_flags|64|flags|16400")
	user := pick(random, "ann", "Ann", "moved", "gone", "added", "forced", "nobody", "")
	return "request|lookup|table|" + randomTable(random) + "|" + flags + "|key|" + user + "@a.test||"
}

// A recording is the text that a test compares with a file.
type recording struct {
	lines []string
}

func (r *recording) addf(format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func (r *recording) addExchange(request, reply string, queries []string) {
	r.addf("%s -> %s", request, reply)
	for _, query := range queries {
		r.addf("\tquery %s", query)
	}
}

func (r *recording) compare(t *testing.T, name string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	got := strings.Join(r.lines, "\n") + "\n"
	if os.Getenv("UPDATE_RECORDINGS") != "" {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	wantLines := strings.Split(string(want), "\n")
	for i, line := range strings.Split(got, "\n") {
		if line != wantLines[i] {
			t.Fatalf("%s:%d:\ngot  %s\nwant %s", path, i+1, line, wantLines[i])
		}
	}
}

// TestRecorded_SimulatedClock ensures that each reply, query, delay and counter is as recorded. The event loop cannot run on that clock.
func TestRecorded_SimulatedClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got recording
		var running sync.WaitGroup
		site := &recordedSite{isShareable: true}
		stock := &proxy.Stock{Dial: func(context.Context) (net.Conn, error) {
			near, far := net.Pipe()
			running.Go(func() { site.serveStock(far) })
			return near, nil
		}}
		svc := &proxy.Service{Passthrough: stock, Deferred: func() { got.addf("deferred:") }}
		svc.Approve(site.approval())
		config := site.config()
		config.NoEventLoop = true
		server := proxy.New(config)
		listener := pipeListener{connCh: make(chan net.Conn, 1)}
		listener.close = sync.OnceFunc(func() { close(listener.connCh) })
		ctx, stop := context.WithCancel(t.Context())
		running.Go(func() { server.Serve(ctx, listener, svc) })
		defer time.Sleep(time.Minute) // The server's timers expire.
		defer running.Wait()
		defer stock.Close()
		defer stop()

		near, far := net.Pipe()
		listener.connCh <- far
		c := &client{t: t, Conn: near}
		random := rand.New(rand.NewPCG(1, 31))
		for _, phase := range []condition{answering, failing, answering, hanging, answering, refusing, emptied, answering} {
			got.addf("# The database %s.", phase)
			site.set(phase)
			request := randomLookup(random)
			for range 50 {
				time.Sleep(pick(random, 0, 0, 0, 0, 11*time.Millisecond, 303*time.Millisecond, 4*time.Second))
				start := time.Now()
				c.send(request)
				reply := c.list()
				synctest.Wait()
				got.addExchange(request, fmt.Sprint(reply, " after ", time.Since(start)), site.takeQueries())

				switch random.IntN(10) {
				case 0:
					request = "request|open|table|" + randomTable(random) + "|flags|0||"
				case 1, 2: // The request is repeated, so it may share an answer.
				default:
					request = randomLookup(random)
				}
			}
			got.addCounters(server)
		}
		got.compare(t, "outage-simulated.txt")
	})
}

func (r *recording) addCounters(server *proxy.Server) {
	counts := server.Counts()
	service := counts.Services[0]
	r.addf("timed %d, passed %d, not passed %d, failing %d", counts.Lookup.Count, service.Passed, service.NotPassed, len(server.FailingTables()))
	for _, table := range service.Tables {
		r.addf("lookups in %q: %+v", table.Name, table.Lookups)
	}
	clock := func(t time.Time) string { return t.UTC().Format("15:04:05.000") }
	for _, name := range []string{"aliases", "boxes", "lists", "users"} {
		use := server.UseOf(fallback.Copy{RaftTable: name, Server: "db"})
		r.addf("stand-in %s: answered %d, deferred %d, used %s, failing since %s, table answered %s, server answered %s", name,
			use.Answered, use.Deferred, clock(use.LastUsed), clock(use.FailingSince), clock(use.LastAnswer), clock(use.LastServerAnswer))
	}
}

// TestRecorded_Sockets ensures that the replies and the queries are as recorded, with and without the event loop. It runs in real time, so
// it leaves out what depends on the clock: shared answers, the queries that test a failed server, and the catch-all after a recovery.
func TestRecorded_Sockets(t *testing.T) {
	t.Parallel()
	site := &recordedSite{}
	stock := listenAsStock(t, site.serveStock)
	h := serve(t, site.config(), func(svc *proxy.Service) {
		svc.Write = false
		svc.Passthrough = stock
		svc.Approve(site.approval())
	})
	defer site.set(answering)
	c := h.dial()

	var got recording
	random := rand.New(rand.NewPCG(2, 31))
	for i, phase := range []condition{answering, failing, answering, hanging, answering} {
		got.addf("# The database %s.", phase)
		site.set(phase)
		hasRecovered := i > 0 && phase == answering
		if hasRecovered {
			awaitRecovery(h, c)
			site.takeQueries()
		}
		for step := range 60 {
			request := randomLookup(random)
			if step == 0 {
				request = raftLookup("boxes", "ann@a.test") // This lookup discovers the outage.
			}
			if hasRecovered && strings.Contains(request, "|"+catchAllKey) {
				continue
			}
			c.send(request)
			reply := c.list()
			queries := slices.DeleteFunc(site.takeQueries(), func(query string) bool { return strings.Contains(query, "|"+probeKey) })
			if phase != answering && step > 0 {
				queries = nil
			}
			got.addExchange(request, reply, queries)
		}
	}
	got.compare(t, "outage-sockets.txt")
}

// awaitRecovery waits until the database answers the lookups in all tables of a recordedSite again.
func awaitRecovery(h *harness, c *client) {
	testkit.Eventually(h.t, "the database answers", func() error {
		for _, table := range []string{"raft:aliases", "raft:boxes", "mysql:lists", "mysql:users"} {
			_, standIn, _ := strings.Cut(table, ":")
			use := h.server.UseOf(fallback.Copy{RaftTable: standIn, Server: "db"})
			c.send("request|lookup|table|" + table + "|flags|0|key|" + probeKey + "||")
			if reply := c.list(); reply != found("new") || !use.FailingSince.IsZero() {
				return fmt.Errorf("%s has replied %s, and was failing since %v", table, reply, use.FailingSince)
			}
		}
		return nil
	})
}
