package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestNode_ReadYourWrites ensures that a write on any node is visible to the next lookup there, and soon on
// the others.
func TestNode_ReadYourWrites(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 3)
	c.Nodes[1].Create("virtual")
	for i := range 30 {
		n := c.Nodes[i%3]
		key, value := fmt.Sprint("k", i), fmt.Sprint("v", i)
		n.Put("virtual", key, value)
		n.Want("virtual", key, value)
		for _, other := range c.Nodes {
			c.Eventually("the others see it", func() error {
				v, _, err := other.Lookup("virtual", key)
				if err != nil || string(v) != value {
					return fmt.Errorf("%q %v", v, err)
				}
				return nil
			})
		}
	}
	ctx := context.Background()
	if found, err := c.Nodes[2].Delete(ctx, "virtual", "k1"); !found || err != nil {
		t.Fatalf("delete: %v %v", found, err)
	}
	c.Nodes[2].Want("virtual", "k1", "")
	if found, err := c.Nodes[1].Delete(ctx, "virtual", "k1"); found || err != nil {
		t.Fatalf("second delete: %v %v", found, err)
	}
	if err := c.Nodes[0].TryPut("missing", "k", "v", time.Second); !errors.Is(err, dict.ErrNoTable) {
		t.Fatalf("put into a missing table: %v", err)
	}
	if _, _, err := c.Nodes[0].Lookup("missing", "k"); !errors.Is(err, dict.ErrRetry) {
		t.Fatalf("lookup in a missing table: %v", err)
	}
	c.Agree()
}

// TestNode_LeaderKilled ensures that a leader whose process ends costs no acknowledged write and no lookup. TestLeaderExit in
// package simulation checks how long writes pause.
func TestNode_LeaderKilled(t *testing.T) {
	testkit.Simulate(t, testLeaderKilled)
}

func testLeaderKilled(t *testing.T) {
	c := clustertest.New(t, 3, withLatency())
	c.Leader().Create("t")
	c.Agree()
	followers := c.Followers()
	followers[0].Put("t", "constant", "1")
	c.Agree()

	stop := make(chan struct{})
	var tasks sync.WaitGroup
	stopTasks := sync.OnceFunc(func() {
		close(stop)
		tasks.Wait()
	})
	defer stopTasks()
	var acked sync.Map
	for i, n := range followers {
		tasks.Go(func() {
			for j := 0; ; j++ {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprintf("%d-%d", i, j)
				if err := n.TryPut("t", key, key, testkit.Patience); err != nil {
					t.Errorf("put: %v", err)
					return
				}
				acked.Store(key, true)
			}
		})
		tasks.Go(func() {
			for tick := time.Tick(200 * time.Microsecond); ; {
				select {
				case <-stop:
					return
				case <-tick:
				}
				if v, _, err := n.Lookup("t", "constant"); err != nil || string(v) != "1" {
					t.Errorf("lookup: %q %v", v, err)
					return
				}
			}
		})
	}
	c.Eventually("the leader has acknowledged writes", func() error {
		if _, isAcked := acked.Load("0-2"); !isAcked {
			return errors.New("fewer than three")
		}
		return nil
	})
	leader := c.Leader()
	leader.Kill()
	c.Leader()
	for _, n := range followers {
		n.Put("t", "after"+n.Config.Name, "x")
	}
	stopTasks()
	leader.Start()
	c.Agree()
	acked.Range(func(key, _ any) bool {
		leader.Want("t", key.(string), key.(string))
		return true
	})
}

// TestNode_LoneRestart ensures that a node that restarts while the others are down serves all it had
// served, says RETRY for what it cannot know, and refuses writes in time.
func TestNode_LoneRestart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		for i := range 200 {
			c.Nodes[i%3].Put("t", fmt.Sprint("k", i), "v")
		}
		c.Agree()
		lone := c.Followers()[0]
		for _, n := range c.Nodes {
			n.Kill()
		}
		lone.Start()
		lone.WaitReady()
		for i := range 200 {
			lone.Want("t", fmt.Sprint("k", i), "v")
		}
		if _, _, err := lone.Lookup("missing", "k"); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("missing table: %v", err)
		}
		began := time.Now()
		if err := lone.TryPut("t", "k", "v", time.Second); !errors.Is(err, dict.ErrRetry) || errors.Is(err, dict.ErrUnknownOutcome) {
			t.Errorf("put without a leader: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("refused after %v", took)
		}
		for _, n := range c.Nodes {
			if n != lone {
				n.Start()
			}
		}
		lone.Put("t", "again", "v")
		c.Agree()
	})
}

// TestNode_DoubtfulTail ensures that an entry that a lone node holds without knowing whether it is
// committed is RETRY there, and settled when the others are back.
func TestNode_DoubtfulTail(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Leader().Put("t", "known", "1")
		c.Agree()
		leader, followers := c.Leader(), c.Followers()
		links.Part(leader)
		err := leader.TryPut("t", "doubtful", "1", 700*time.Millisecond)
		if !errors.Is(err, dict.ErrUnknownOutcome) {
			t.Fatalf("put without a quorum: %v", err)
		}
		for _, f := range followers {
			f.Kill()
		}
		links.Heal()
		leader.Kill()
		leader.Start()
		leader.WaitReady()
		leader.Want("t", "known", "1")
		leader.Want("t", "absent", "")
		if _, _, err := leader.Lookup("t", "doubtful"); !errors.Is(err, dict.ErrRetry) {
			t.Fatalf("doubtful key: %v", err)
		}
		for _, f := range followers {
			f.Start()
		}
		c.Eventually("the doubt is settled", func() error {
			_, _, err := leader.Lookup("t", "doubtful")
			return err
		})
		c.Agree()
	})
}

// TestNode_JoinAndLeave ensures that a node joins a running cluster, answers RETRY until it has caught up,
// becomes a voter, takes part, and leaves; that a rebuilt host replaces the server of its name; and that a node that has
// left does not start with what it had.
func TestNode_JoinAndLeave(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 3)
	c.Leader().Create("t")
	c.Leader().Put("t", "k", "v")
	n4 := c.Add()
	for !n4.Status().Ready {
		if _, found, err := n4.Lookup("t", "k"); !found && !errors.Is(err, dict.ErrRetry) {
			t.Fatalf("a node that has not caught up says: %v %v", found, err)
		}
	}
	n4.Want("t", "k", "v")
	voters := func(want int) func() error {
		return func() error {
			if got := c.Leader().Status().Voters; len(got) != want {
				return fmt.Errorf("voters %v", got)
			}
			return nil
		}
	}
	c.Eventually("the new node votes", voters(4))
	n4.Put("t", "k4", "v")

	old := n4.Status().ID
	n4.Kill()
	n4.Config.DataDir = c.TempDir()
	n4.Start()
	n4.WaitReady()
	c.Eventually("the rebuilt node has replaced the old one", func() error {
		members, err := c.Leader().Members(context.Background())
		if err != nil {
			return err
		}
		for _, m := range members {
			if m.ID == old || m.Role != cluster.RoleVoter {
				return fmt.Errorf("%+v", m)
			}
		}
		return voters(4)()
	})
	n4.Want("t", "k4", "v")

	leader := c.Leader()
	if err := leader.Leave(context.Background()); err != nil {
		t.Fatal(err)
	}
	<-leader.Done()
	if err := leader.Err(); err != nil {
		t.Fatalf("after leave: %v", err)
	}
	c.Eventually("the former leader is no server", voters(3))
	n4.Put("t", "k5", "v")
	leader.Kill()
	if err := tryStart(leader); err == nil || !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), "--reset") {
		t.Fatalf("a node that has left starts with its old tables: %v", err)
	}
	if err := store.Dir(leader.Config.DataDir).Discard("to rejoin"); err != nil {
		t.Fatal(err)
	}
	leader.Config.Join = []string{n4.Config.Gossip}
	leader.Start()
	leader.WaitReady()
	leader.Want("t", "k5", "v")
	c.Agree()
}

// TestNode_WrongSecret ensures that a node with another secret gets nowhere, and that the status says so on both sides.
func TestNode_WrongSecret(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		stranger := c.Add(func(cfg *cluster.Config) { cfg.Secrets = trust.Secrets{trust.NewSecret()} })
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		if err := stranger.Join(ctx, []string{c.Nodes[0].Config.Gossip}); err == nil {
			t.Error("joined with another secret")
		}
		if members, _ := c.Nodes[0].Members(ctx); len(members) != 1 {
			t.Errorf("members: %+v", members)
		}
		c.Eventually("the member names the stranger", func() error {
			if s := c.Nodes[0].Status().Strangers; s.From != "127.0.0.1" || s.Last.IsZero() {
				return fmt.Errorf("%+v", s)
			}
			return nil
		})
		if voters := stranger.Status().Voters; len(voters) > 0 {
			t.Errorf("the stranger knows the voters %v", voters)
		}
	})
}

// TestNode_NewNodeAlone ensures that a node that knows nothing never says "not found".
func TestNode_NewNodeAlone(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		lost := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		if _, _, err := lost.Lookup("t", "k"); !errors.Is(err, dict.ErrRetry) {
			t.Fatalf("lookup: %v", err)
		}
	})
}

// TestNode_Consistent ensures that a consistent lookup on any node sees a write that was answered elsewhere.
func TestNode_Consistent(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Nodes[0].Create("t")
		for i := range 20 {
			c.Nodes[i%3].Put("t", "k", fmt.Sprint(i))
			v, _, err := lookupConsistent(context.Background(), c.Nodes[(i+1)%3], []byte("k"))
			if err != nil || string(v) != fmt.Sprint(i) {
				t.Fatalf("%q %v, want %d", v, err, i)
			}
		}
	})
}

// BenchmarkUpdate measures acknowledged writes on a follower of a three-node cluster, by number of writers.
func BenchmarkUpdate(b *testing.B) {
	c := clustertest.New(b, 3)
	c.Leader().Create("t")
	n := c.Followers()[0]
	for _, writers := range []int{1, 16, 64, 256} {
		b.Run(fmt.Sprint(writers), func(b *testing.B) {
			var next atomic.Int64
			var tasks sync.WaitGroup
			b.ResetTimer()
			for range writers {
				tasks.Go(func() {
					for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
						key := fmt.Sprintf("user%d@example.com", i%100000)
						if err := n.TryPut("t", key, "mailbox@host.example.net", 10*time.Second); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			tasks.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
		})
	}
}

// meanwhile has do called again and again, until it returns false or stop is called, which waits for its end.
func meanwhile(do func(i int) bool) (stop func()) {
	stopped := make(chan struct{})
	var tasks sync.WaitGroup
	tasks.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stopped:
				return
			default:
			}
			if !do(i) {
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		tasks.Wait()
	})
}

// withLatency delays all messages between the nodes. On the simulated clock, a writer that never pauses would otherwise keep the time
// from advancing.
func withLatency() clustertest.Edit {
	var links network
	links.Delay(5 * time.Millisecond)
	return links.Join
}

// TestNode_TransferLeader ensures that leadership goes where it is sent, asked from any node, and that writes
// wait for it rather than fail.
func TestNode_TransferLeader(t *testing.T) {
	testkit.Simulate(t, testTransferLeader)
}

func testTransferLeader(t *testing.T) {
	c := clustertest.New(t, 3, withLatency())
	c.Leader().Create("t")
	ctx := context.Background()
	stop := meanwhile(func(i int) bool {
		err := c.Nodes[0].TryPut("t", fmt.Sprint(i), "v", testkit.Patience)
		if err != nil {
			t.Errorf("put: %v", err)
		}
		return err == nil
	})
	defer stop()
	for i := range 6 {
		to := c.Nodes[i%3].Config.Name
		if err := c.Nodes[(i+i/3)%3].TransferLeader(ctx, to); err != nil {
			t.Fatalf("transfer %d to %s: %v", i, to, err)
		}
		if s := c.Nodes[i%3].Status(); s.State != "leader" { // the former leader may not know it yet
			t.Errorf("%s is %s, and %s leads", to, s.State, s.Leader)
		}
	}
	if err := c.Nodes[1].TransferLeader(ctx, ""); err != nil {
		t.Error(err)
	}
	if err := c.Nodes[1].TransferLeader(ctx, "nobody"); !errors.Is(err, clustererr.ErrNoMember) {
		t.Errorf("transfer to nobody: %v", err)
	}
	stop()
	c.Agree()
}

// TestNode_FindsAgain ensures that a node that joined by command finds its cluster after a restart without
// being told again, and that it serves meanwhile.
func TestNode_FindsAgain(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		c.Nodes[0].Create("t")
		c.Nodes[0].Put("t", "k", "v")
		n2 := c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.Nonvoter = nil, true })
		if err := n2.Join(context.Background(), []string{c.Nodes[0].Config.Gossip}); err != nil {
			t.Fatal(err)
		}
		n2.WaitReady()
		known := filepath.Join(n2.Config.DataDir, "peers")
		c.Eventually("the members are kept on disk", func() error {
			_, err := os.Stat(known)
			return err
		})
		n2.Kill()
		n2.Start()
		n2.WaitReady()
		n2.Want("t", "k", "v")
		c.Eventually("gossip sees both", func() error {
			members, err := n2.Members(context.Background())
			if err != nil {
				return err
			}
			for _, m := range members {
				if m.Alive != cluster.Alive || m.Version == "" {
					return fmt.Errorf("%+v", m)
				}
			}
			return nil
		})
		n2.Put("t", "k", "w")
		if members, err := n2.Members(context.Background()); err != nil || len(members) != 2 || members[1].Role != cluster.RoleNonvoter {
			t.Errorf("%+v %v", members, err)
		}
	})
}

// TestNode_JoinRefused ensures that a node that is a cluster of its own is told so when it is to join another one, which does not
// take it in, and that a new node in the same gossip joins one cluster, not both: it waits until only one has a leader.
func TestNode_JoinRefused(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		alone := c.Add(func(cfg *cluster.Config) { cfg.Join, cfg.BootstrapExpect = nil, 1 })
		alone.WaitReady()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		if err := alone.Join(ctx, []string{c.Nodes[0].Config.Gossip}); !errors.Is(err, clustererr.ErrRefused) ||
			!strings.Contains(err.Error(), "--reset") {
			t.Errorf("a node with a cluster of its own: %v", err)
		}
		fresh := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		if err := fresh.Join(ctx, []string{c.Nodes[0].Config.Gossip}); err != nil {
			t.Errorf("a new node: %v", err)
		}
		for until := time.Now().Add(time.Second); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
			if got := fresh.Status().Voters; len(got) > 0 {
				t.Fatalf("a new node between two clusters has the voters %v", got)
			}
		}
		alone.Kill()
		fresh.WaitReady()
	})
}

// TestTable_ShortDeadlineLongWay ensures that writes with a deadline that is long enough for a request to a leader far away,
// and too short to make a connection first, come through in the end, also when earlier ones have used up the connections.
func TestTable_ShortDeadlineLongWay(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		links.Delay(50 * time.Millisecond) // 100 ms for a request, 200 ms and more with a new connection
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			if cfg.Name == "n2" {
				links.Join(cfg)
			}
		})
		lead, far := c.Nodes[0], c.Nodes[1]
		far.Create("t")
		c.Eventually("n1 leads", func() error { return far.TransferLeader(t.Context(), "n1") })
		far.Put("t", "k", "0")
		for range 6 {
			if err := far.TryPut("t", "k", "1", 60*time.Millisecond); !errors.Is(err, dict.ErrRetry) {
				t.Fatalf("a write that cannot come through: %v", err)
			}
		}
		c.Eventually("a write in 170 ms", func() error { return far.TryPut("t", "k", "2", 170*time.Millisecond) })
		c.Agree()
		lead.Want("t", "k", "2")
	})
}
