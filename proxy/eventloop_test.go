package proxy_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict"
	"postraft/proxy"
)

const noEventLoopVariable = "PROXY_TEST_NO_EVENT_LOOP"

// TestMain runs all tests twice: with the event loop, and as on systems that have none.
func TestMain(m *testing.M) {
	if code := m.Run(); code != 0 || isFuzzing() {
		os.Exit(code)
	}
	os.Setenv(noEventLoopVariable, "1")
	if skip := flag.Lookup("test.skip").Value; skip.String() == "" {
		skip.Set("^TestQuery$|^TestAskPostfix$") // These run Postfix's commands, and no server.
	}
	fmt.Println("=== again without the event loop")
	os.Exit(m.Run())
}

// pause is time.Sleep for microseconds, which Go's timers round up to a millisecond.
func pause(duration time.Duration) {
	timeout := unix.NsecToTimeval(duration.Nanoseconds())
	unix.Select(0, nil, nil, nil, &timeout)
}

func isFuzzing() bool {
	return strings.Contains(strings.Join(os.Args, " "), "-test.fuzz=")
}

func noEventLoop() bool {
	return os.Getenv(noEventLoopVariable) != ""
}

// dialIntoLoop returns a client that has sent enough lookups in raft:t for the event loop to serve it.
func (h *harness) dialIntoLoop() *client {
	h.t.Helper()
	c := h.dial()
	c.lookUpRepeatedly()
	return c
}

func (c *client) lookUpRepeatedly() {
	c.t.Helper()
	for range 3 {
		c.send(lookupA)
		c.want("status|0|value|1||")
	}
}

// A gate blocks its callers until the test ends. It tells the test when the first one has arrived.
type gate struct {
	arrived chan struct{}
	arrive  func()
	ctx     context.Context
}

func newGate(t *testing.T) *gate {
	g := &gate{arrived: make(chan struct{}), ctx: t.Context()}
	g.arrive = sync.OnceFunc(func() { close(g.arrived) })
	return g
}

func (g *gate) wait() {
	g.arrive()
	<-g.ctx.Done()
}

// Forward implements proxy.Passthrough.
func (g *gate) Forward(_ context.Context, dst, _ []byte) ([]byte, error) {
	g.wait()
	return dst, io.EOF
}

// Write lets a gate stand for a log that nobody reads.
func (g *gate) Write(b []byte) (int, error) {
	g.wait()
	return len(b), nil
}

// TestServer_SlowRequestsDelayNobody ensures that whatever one connection waits for, the lookups of another are answered.
func TestServer_SlowRequestsDelayNobody(t *testing.T) {
	requests := map[string]string{
		"write":       "request|update|table|raft:t|flags|0|key|a|value|1||",
		"passthrough": "request|lookup|table|hash:other|flags|0|key|a||",
		"pattern":     "request|lookup|table|raft:rules|flags|0|key|expensive||",
		"log":         "request|lookup|table|raft:t|instance_flags|0|flags|" + fmt.Sprint(uint32(dict.UTF8Active)) + "|key|\xff||",
	}
	for name, request := range requests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGate(t)
			h := serve(t, proxy.Config{Logger: slog.New(slog.NewTextHandler(g, nil))}, func(svc *proxy.Service) {
				svc.Approve(proxy.ParseApproval("proxy:raft:t proxy:raft:rules proxy:hash:other"))
				svc.Passthrough = g
			})
			h.tables.set("t", table{entries: map[string]string{"a": "1"}, onUpdate: g.wait})
			h.tables.set("rules", table{kind: dict.Pattern, always: "1", onExpensive: g.wait})
			slow := h.dial()
			slow.send("request|lookup|table|raft:rules|flags|0|key|cheap||")
			slow.want("status|0|value|1||")
			slow.lookUpRepeatedly()
			other := h.dialIntoLoop()

			slow.send(request)
			<-g.arrived
			other.lookUpRepeatedly()
		})
	}
}

// TestServer_SlowReader ensures that a client which reads its replies late delays nobody, and then gets them all.
func TestServer_SlowReader(t *testing.T) {
	t.Parallel()
	const requests = 1000 // Their replies are far more than a socket buffers.
	value := strings.Repeat("v", 5000)
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1", "b": value}})
	slow := h.dialIntoLoop()
	other := h.dialIntoLoop()

	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		for range requests {
			slow.Write([]byte("request\x00lookup\x00table\x00raft:t\x00flags\x000\x00key\x00b\x00\x00"))
			pause(20 * time.Microsecond) // The server should read most requests one by one.
		}
	})
	for range 100 {
		other.lookUpRepeatedly()
		time.Sleep(time.Millisecond)
	}
	for range requests {
		slow.want("status|0|value|" + value + "||")
	}
}

// TestServer_MixedRequests ensures that every request gets its own reply, in order, however cheap and other requests are mixed,
// and wherever the stream is cut into writes.
func TestServer_MixedRequests(t *testing.T) {
	t.Parallel()
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	h.tables.set("broken", table{err: dict.ErrRetry})
	c := h.dialIntoLoop()
	random := rand.New(rand.NewPCG(1, 2))
	current := "1"
	for range 400 {
		var requests, replies string
		for range 1 + random.IntN(3) {
			switch random.IntN(12) {
			case 0:
				current = strings.Repeat("x", 1+random.IntN(2)*random.IntN(30_000))
				requests += "request|update|table|raft:t|flags|0|key|a|value|" + current + "||"
				replies += "status|0||"
			case 1:
				requests += "request|lookup|table|raft:broken|flags|0|key|a||"
				replies += "status|2|value|||"
			case 2:
				requests += "request|lookup|table|raft:t|flags|0|key|" + strings.Repeat("k", 4000+random.IntN(100)) + "||"
				replies += "status|1|value|||"
			default:
				requests += lookupA
				replies += "status|0|value|" + current + "||"
			}
		}
		cut := random.IntN(len(requests))
		c.send(requests[:cut])
		pause(50 * time.Microsecond) // The server should see the first part alone.
		c.send(requests[cut:])
		c.want(replies)
	}
}

// TestServer_ChangesReachBusyClients ensures that a connection which sends nothing but lookups notices a withdrawn approval, is
// closed to admit another client, and is counted.
func TestServer_ChangesReachBusyClients(t *testing.T) {
	t.Parallel()
	h := serve(t, proxy.Config{MaxClients: 2}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	oldest := h.dialIntoLoop()
	second := h.dialIntoLoop()
	h.dialIntoLoop()
	oldest.closed()

	h.svc.Approve(proxy.ParseApproval())
	second.send(lookupA)
	second.want("status|4|value|||")
	if counts := h.server.Counts(); counts.Lookup.Count != 9 || counts.Services[0].Tables[0].Lookups.OK != 9 {
		t.Errorf("counts %+v", counts)
	}
}

// TestServer_StopsAndStartsAgain ensures that a stopping server closes the connections that send lookups, and can serve again.
func TestServer_StopsAndStartsAgain(t *testing.T) {
	t.Parallel()
	set := newTables()
	set.set("t", table{entries: map[string]string{"a": "1"}})
	server := proxy.New(proxy.Config{Tables: set, NoEventLoop: noEventLoop()})
	h := &harness{t: t, path: t.TempDir() + "/s", svc: &proxy.Service{Name: "proxymap"}}
	h.svc.Approve(proxy.ApproveAllRaft())
	for range 2 {
		listener, err := net.Listen("unix", h.path)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		serving.Go(func() { server.Serve(ctx, listener, h.svc) })
		c := h.dialIntoLoop()
		c.send(lookupA)
		cancel()
		c.want("status|0|value|1||")
		c.closed()
		serving.Wait()
	}
}
