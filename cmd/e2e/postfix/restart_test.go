package postfix

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// pace is the pause of a busy client between two requests. Without it, the clients take all processors from the other tests.
var pace = testkit.Size(5*time.Millisecond, 0)

// agentWait is how long a front end waits for an agent that restarts, before it answers RETRY.
const agentWait = 1500 * time.Millisecond

// isExcused reports whether RETRY is the right answer because a busy machine has kept the cluster from answering within the time
// that the server waits. "make long" has the machine to itself, and excuses nothing.
func isExcused(status string, took, serverWaits time.Duration) bool {
	return testkit.Size(status == kit.StatusRetry && took >= serverWaits, false)
}

// A steadyClient looks an alias up while agents restart.
type steadyClient struct {
	*kit.Proxymap

	// lastServed is a time before the current outage began. A front end waits only once in an outage, and then answers RETRY at once.
	lastServed time.Time
}

// lookUpAlias reports whether the alias was served. It returns an error for every other answer that is not excused.
func (c *steadyClient) lookUpAlias() (bool, error) {
	began := time.Now()
	status, value, err := c.Lookup("raft:virtual", "alias@alias.test")
	switch {
	case err == nil && status == kit.StatusOK && value == "box@relay.test":
		c.lastServed = began
		return true, nil
	case err == nil && isExcused(status, time.Since(c.lastServed), agentWait):
		return false, nil
	}
	return false, fmt.Errorf("lookup: status %s, value %q, %v", status, value, err)
}

// TestRestart_UnderTraffic ensures that among the lookups of 50 clients the agent and the front end can be killed, stopped
// and started: nobody is told that a key is not found, nobody waits without end, no Postfix process ends and master(8) starts
// each front end at once.
func TestRestart_UnderTraffic(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes, p, _ := newMailHost(t, (*postfix).collectLog)
	agent := nodes[0]
	var stop atomic.Bool
	var found, later atomic.Int64
	var work sync.WaitGroup
	defer work.Wait()
	defer stop.Store(true)
	for range 50 {
		work.Go(func() {
			c := p.Proxymap("proxymap")
			c.Timeout = 30 * time.Second
			defer c.Close()
			for ; !stop.Load(); time.Sleep(4 * pace) {
				switch status, value, err := c.Lookup("raft:virtual", "alias@alias.test"); {
				case err == nil && status == kit.StatusOK && value == "box@relay.test":
					found.Add(1)
				case err == nil && status == kit.StatusRetry:
					later.Add(1)
				default:
					t.Errorf("lookup: status %s, value %q, %v", status, value, err)
					return
				}
			}
		})
	}
	enough := testkit.Size[int64](500, 5000)
	goesOn := func(what string) {
		t.Helper()
		before, began := found.Load(), time.Now()
		testkit.Eventually(t, "lookups after "+what, func() error {
			if n := found.Load() - before; n < enough {
				return fmt.Errorf("%d", n)
			}
			return nil
		})
		t.Logf("%s: %d lookups after %v, %d clients were told to try again later so far", what, enough,
			time.Since(began).Round(time.Millisecond), later.Load())
	}
	goesOn("the start")
	for _, how := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		agent.End(how)
		agent.Start()
		goesOn("an agent's end by " + how.String())
	}
	for range 2 {
		for _, pid := range p.Daemons("postraft_proxymap") {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		goesOn("kill -9 of the front ends")
	}
	p.Reload()
	goesOn("postfix reload")
	stop.Store(true)
	work.Wait()
	p.quiet("panic:", "throttling", "fatal:")
}

// TestRestart_Rolling ensures that a rolling restart of all nodes under load fails no lookup and loses no write.
// TestNode_RollingRestart in package cluster checks how long writes wait.
func TestRestart_Rolling(t *testing.T) {
	testkit.Long(t)
	nodes, p, _ := newMailHost(t, nil)
	var stop atomic.Bool
	var lookups, worst atomic.Int64
	var work sync.WaitGroup
	defer work.Wait()
	defer stop.Store(true)
	for range 4 {
		c := &steadyClient{Proxymap: p.Proxymap("proxymap"), lastServed: time.Now()}
		work.Go(func() {
			defer c.Close()
			for ; !stop.Load(); time.Sleep(pace) {
				began := time.Now()
				isServed, err := c.lookUpAlias()
				if err != nil {
					t.Error(err)
					return
				}
				if isServed {
					lookups.Add(1)
				}
				if took := int64(time.Since(began)); took > worst.Load() {
					worst.Store(took)
				}
			}
		})
	}
	// Writers ask the nodes that are not being restarted.
	var turns [3]atomic.Int64 // odd while the node is restarted
	written := make([][]string, 3)
	for i, n := range nodes {
		work.Go(func() {
			c := kit.NewProxymap(n.Socket("proxywrite"))
			defer c.Close()
			for k := 0; !stop.Load(); k++ {
				time.Sleep(2 * pace)
				turn := turns[i].Load()
				if turn%2 == 1 {
					c.Close()
					time.Sleep(10 * time.Millisecond)
					continue
				}
				key := fmt.Sprintf("w%d-%d", i, k)
				began := time.Now()
				status, err := c.Update("raft:virtual", key, "v")
				took := time.Since(began)
				if turns[i].Load() != turn {
					continue // its own node was restarted meanwhile
				}
				if status == kit.StatusOK && err == nil {
					written[i] = append(written[i], key)
				} else if !isExcused(status, took, 4*time.Second) {
					t.Errorf("update at node %d: %s, %v", i+1, status, err)
				}
			}
		})
	}
	for i, n := range nodes {
		turns[i].Add(1)
		n.End(syscall.SIGTERM)
		n.Start()
		n.AwaitReady(3)
		turns[i].Add(1)
		from := lookups.Load()
		testkit.Eventually(t, "lookups after the restart", func() error {
			if got := lookups.Load() - from; got < 500 {
				return fmt.Errorf("%d", got)
			}
			return nil
		})
	}
	stop.Store(true)
	work.Wait()
	t.Logf("%d lookups, the slowest took %v; %d, %d, %d writes", lookups.Load(), time.Duration(worst.Load()).Round(time.Millisecond),
		len(written[0]), len(written[1]), len(written[2]))
	for _, n := range nodes {
		c := kit.NewProxymap(n.Socket("proxymap"))
		defer c.Close()
		for _, keys := range written {
			for _, key := range keys {
				testkit.Eventually(t, "write "+key+" on "+n.Name, func() error {
					if status, _, err := c.Lookup("raft:virtual", key); status != kit.StatusOK || err != nil {
						return fmt.Errorf("status %s, %v", status, err)
					}
					return nil
				})
			}
		}
	}
	p.quiet("panic:", "throttling", "status=deferred")
}
