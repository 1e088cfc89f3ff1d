package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// TestContainers replaces five agents by new ones, again and again under load. Every third one is killed, and its host vanishes.
// The others get SIGTERM. With FULL=1, each of the five is replaced once a minute for ten minutes.
func TestContainers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	f, l := newFleet(t, 11), &ledger{}
	var running []*node
	var stops []func()
	add := func() {
		n := f.add("--leave-on-stop", "--remove-after", "10s")
		f.network.change(func(_, to int) bool { return to == n.number }, func(r *rule) { r.cut = false })
		running, stops = append(running, n), append(stops, l.load(t, n))
	}
	for range 5 {
		add()
	}
	f.await("a cluster forms", running, whole(5))
	f.must(running[0].admin(time.Minute).ChangeTable(t.Context(), &fsm.Create{Table: "t", Type: dict.TypeHash}))
	pace := time.Tick(testkit.Size(time.Second, 12*time.Second))
	for i := range testkit.Size(3, 50) {
		<-pace
		old := running[0]
		if i%3 == 0 {
			f.must(old.kill())
			f.network.change(func(_, to int) bool { return to == old.number }, func(r *rule) { r.cut = true })
		} else {
			f.must(old.end(syscall.SIGTERM, time.Minute))
		}
		stops[i]()
		running = running[1:]
		add()
		f.await("the new container is ready", running[4:])
	}
	f.await("five members are left", running, whole(5))
	for _, stop := range stops {
		stop()
	}
	for _, n := range running {
		admin, have := n.admin(time.Minute), map[string]bool{}
		f.must(admin.Entries(t.Context(), "t", nil, func(key, _ []byte) error { have[string(key)] = true; return nil }))
		if lost := slices.IndexFunc(l.answered, func(w answered) bool { return !have[w.key] }); lost >= 0 {
			t.Errorf("%s has lost %v", n.name, l.answered[lost])
		}
		// A removed node is listed for as long as this node's gossip has not noticed its end.
		testkit.Eventually(t, n.name+" lists five members", func() error {
			members, err := admin.Members(t.Context())
			if err == nil && len(members) != 5 {
				return fmt.Errorf("it lists %v", members)
			}
			return err
		})
	}
	t.Logf("%d containers; %d writes were answered; %d lookups found their key, %d got RETRY", f.started, len(l.answered),
		l.found.Load(), l.deferred.Load())
	if l.found.Load() == 0 {
		t.Error("no lookup was checked")
	}
}

// A ledger has the writes that any node has answered.
type ledger struct {
	found, deferred atomic.Int64 // lookups

	mu       sync.Mutex
	answered []answered // oldest first
}

type answered struct {
	key string
	at  time.Time
}

// load writes new keys through a node that has just started, and looks up those that the node must have.
func (l *ledger) load(t *testing.T, n *node) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	repeat := func(service string, request func(*kit.Proxymap, int)) {
		c, pace := n.proxymap(service), time.Tick(25*time.Millisecond)
		defer c.Close()
		for i := 0; ctx.Err() == nil; i++ {
			request(c, i)
			<-pace
		}
	}
	write := func(c *kit.Proxymap, i int) {
		key := fmt.Sprint(n.name, "-", i)
		if status, _ := c.Update("raft:t", key, key); status == kit.StatusOK {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.answered = append(l.answered, answered{key, time.Now()})
		}
	}
	started := time.Now()
	lookUp := func(c *kit.Proxymap, _ int) {
		w, ok := l.pick(time.Now().Add(-min(time.Since(started), 4500*time.Millisecond))) // I14 and I15
		switch status, value, err := c.Lookup("raft:t", w.key); {
		case !ok, err != nil: // the agent starts or ends
		case status == kit.StatusRetry:
			l.deferred.Add(1)
		case status == kit.StatusOK && value == w.key:
			l.found.Add(1)
		default:
			t.Errorf("%s answers %s %q for %v", n.name, status, value, w)
		}
	}
	clients.Go(func() { repeat("proxywrite", write) })
	clients.Go(func() { repeat("proxymap", lookUp) })
	stop = func() { cancel(); clients.Wait() }
	t.Cleanup(stop)
	return stop
}

// pick returns a write that was answered before a time. Half of the time it is the latest one.
func (l *ledger) pick(before time.Time) (w answered, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	count := sort.Search(len(l.answered), func(i int) bool { return l.answered[i].at.After(before) })
	if count == 0 {
		return answered{key: "none"}, false
	}
	return l.answered[min(count-1, rand.IntN(2*count))], true
}
