package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/event"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// onFaultyDisks starts n nodes whose logs are on disks that can fail.
func onFaultyDisks(t *testing.T, n int) (*clustertest.Cluster, map[*clustertest.Node]*testkit.Disk) {
	t.Helper()
	var inOrder []*testkit.Disk
	c := clustertest.New(t, n, func(cfg *cluster.Config) {
		disk := &testkit.Disk{}
		cfg.LogFault = disk.Fault
		inOrder = append(inOrder, disk)
	})
	disks := map[*clustertest.Node]*testkit.Disk{}
	for i, node := range c.Nodes {
		disks[node] = inOrder[i]
	}
	c.Leader().Create("t")
	c.Agree()
	return c, disks
}

// tryStart starts a node that may refuse.
func tryStart(n *clustertest.Node) (err error) {
	n.Node, err = cluster.Open(n.Config)
	return err
}

// TestNode_DiskFull ensures that a leader whose disk is full hands over within seconds, that writes continue
// through the others and lookups everywhere, that its own writes are refused with the reason, and that it
// continues on its own when there is room again.
func TestNode_DiskFull(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, disks := onFaultyDisks(t, 3)
		old := c.Leader()
		old.Put("t", "before", "1")
		c.Agree()
		disks[old].Fail(syscall.ENOSPC)
		// Something has to be written before anybody can know.
		err := old.TryPut("t", "lost", "1", 2*time.Second)
		if !errors.Is(err, dict.ErrRetry) {
			t.Fatalf("put on a full disk: %v", err)
		}
		var other *clustertest.Node
		c.Eventually("another node leads", func() error {
			for _, n := range c.Nodes {
				if n != old && n.Status().State == "leader" {
					other = n
					return nil
				}
			}
			return errors.New("none")
		})
		other.Put("t", "during", "1")
		old.Want("t", "before", "1")
		if err := old.TryPut("t", "refused", "1", time.Second); err == nil {
			t.Error("a write was answered on a full disk")
		}
		c.Eventually("the node warns of its disk", func() error {
			warned := strings.Contains(fmt.Sprint(old.Status().Disk), "no space left in")
			if !warned || old.Status().Events[event.DiskFailing] == 0 {
				return fmt.Errorf("warnings: %q, events %v", troubles(old), old.Status().Events)
			}
			return nil
		})
		disks[old].Heal()
		c.Agree()
		old.Put("t", "after", "1")
		old.Want("t", "during", "1")
		c.Eventually("the warnings end", func() error {
			if w := troubles(old); len(w) > 0 {
				return fmt.Errorf("%q", w)
			}
			return nil
		})
	})
}

// TestNode_AllDisksFull ensures that writes are refused in time with the reason while no node has room, that
// lookups continue, and that writes resume by themselves.
func TestNode_AllDisksFull(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, disks := onFaultyDisks(t, 3)
		leader := c.Leader()
		leader.Put("t", "before", "1")
		c.Agree()
		for _, d := range disks {
			d.Fail(syscall.ENOSPC)
		}
		began := time.Now()
		for i := 0; ; i++ {
			err := leader.TryPut("t", fmt.Sprint("lost", i), "1", time.Second)
			if err == nil {
				t.Fatal("a write was answered while no disk has room")
			}
			if strings.Contains(err.Error(), "no space left in") {
				break
			}
			if time.Since(began) > testkit.Patience {
				t.Fatalf("no reason is given: %v", err)
			}
		}
		for _, n := range c.Nodes {
			n.Want("t", "before", "1")
		}
		for _, d := range disks {
			d.Heal()
		}
		c.Eventually("writes resume", func() error { return leader.TryPut("t", "after", "1", time.Second) })
		c.Agree()
	})
}

// TestNode_CloseOnBrokenDisk ensures that a node whose disk never works again can be stopped.
func TestNode_CloseOnBrokenDisk(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, disks := onFaultyDisks(t, 1)
		n := c.Nodes[0]
		disks[n].Fail(syscall.EIO)
		if err := n.TryPut("t", "k", "v", time.Second); err == nil {
			t.Fatal("written")
		}
		ends(t, n)
	})
}

// TestNode_SlowDisk ensures that a leader whose disk hangs, or is slower than its lease, does not keep the lead.
func TestNode_SlowDisk(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]time.Duration{"slow": 1400 * time.Millisecond, "hanging": time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, disks := onFaultyDisks(t, 3)
			old := c.Leader()
			follower := c.Followers()[0]
			disks[old].Slow(slow)
			if err := old.TryPut("t", "early", "v", 200*time.Millisecond); err == nil {
				t.Error("a write was answered that is not on the leader's disk")
			}
			follower.Put("t", "k", "v")
			c.Eventually("another node leads", func() error {
				_ = old.TryPut("t", "k", "v", 10*time.Millisecond)
				for _, n := range c.Nodes {
					if n != old && n.Status().State == "leader" {
						return nil
					}
				}
				return errors.New("none")
			})
			follower.Put("t", "k2", "v")
			disks[old].Heal()
			c.Agree()
			e := old.Status().Events
			if e[event.DiskSlow]+e[event.DiskStuck] == 0 {
				t.Errorf("events: %v", e)
			}
		})
	}
}

// TestNode_Diverged ensures that a node whose tables differ from the others' at one index is found, answers
// no lookup from them, discards them, and has the right ones after its next start.
func TestNode_Diverged(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.CheckEvery = 300 * time.Millisecond })
		c.Leader().Create("t")
		c.Leader().Put("t", "k", "right")
		c.Leader().Put("t", "last", "v") // which a node that starts compares with the leader's
		c.Agree()
		bad := c.Followers()[0]
		bad.Kill()
		corruptEntry(t, bad.Config, "k")
		bad.Start()
		select {
		case <-bad.Done():
		case <-time.After(testkit.Patience):
			t.Fatalf("not found: %+v", c.Leader().Status())
		}
		if err := bad.Err(); !errors.Is(err, cluster.ErrRestart) {
			t.Fatalf("it ended because: %v", err)
		}
		if c.Leader().Status().Events[event.DigestMismatch] == 0 {
			t.Error("not counted")
		}
		bad.Start()
		bad.WaitReady()
		bad.Want("t", "k", "right")
		c.Agree()
		c.Eventually("it votes again", func() error {
			if v := c.Leader().Status().Voters; len(v) != 3 {
				return fmt.Errorf("voters %v", v)
			}
			return nil
		})
		if _, err := os.Stat(filepath.Join(bad.Config.DataDir, "discarded")); !os.IsNotExist(err) {
			t.Errorf("discarded data is still there: %v", err)
		}
	})
}

// corruptEntry gives the last write of a key in a stopped node's log another value, with a checksum that fits: the
// fault of a program, not of a disk.
func corruptEntry(t *testing.T, cfg cluster.Config, key string) {
	t.Helper()
	s, err := store.Open(cfg.DataDir, store.Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	last, _ := s.Log.LastIndex()
	var logs []*raft.Log
	for i := last; ; i-- {
		log := new(raft.Log)
		if err := s.Log.GetLog(i, log); err != nil {
			t.Fatal(err)
		}
		logs = append([]*raft.Log{log}, logs...)
		if log.Type != raft.LogCommand {
			continue
		}
		command, err := fsm.DecodeCommand(log.Data)
		if err != nil {
			t.Fatal(err)
		}
		if w, ok := command.Body.(*fsm.Write); ok && len(w.Ops) > 0 && string(w.Ops[0].Key) == key {
			w.Ops[0].Value = []byte("wrong")
			log.Data = fsm.EncodeCommand(&command)
			break
		}
	}
	if err := s.Log.DeleteRange(logs[0].Index, last); err != nil {
		t.Fatal(err)
	}
	if err := s.Log.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
}

// TestDiscard_FormsNothing ensures that a node which has discarded its data forms no new cluster, even where
// --bootstrap-expect 1 would.
func TestDiscard_FormsNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		n.Kill()
		if err := store.Dir(n.Config.DataDir).Discard("asked for"); err != nil {
			t.Fatal(err)
		}
		n.Start()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := n.Node.WaitReady(ctx); err == nil {
			t.Fatal("a cluster without tables was formed")
		}
		if s := n.Status(); !s.Rejoins {
			t.Errorf("status: %+v", s)
		}
	})
}

// TestDiscard_Twice ensures that the tables which a node has discarded stay until it has others, even if it is to discard its
// data again.
func TestDiscard_Twice(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		id := n.Status().ID
		for range 2 {
			n.Kill()
			if err := store.Dir(n.Config.DataDir).Discard("asked for"); err != nil {
				t.Fatal(err)
			}
			n.Start()
		}
		kept, err := os.ReadFile(filepath.Join(n.Config.DataDir, "discarded", "id"))
		if err != nil || strings.TrimSpace(string(kept)) != id {
			t.Errorf("kept are the data of %q, %v; want those of %s", kept, err, id)
		}
	})
}

// TestDiscard_PledgesNothing ensures that a node which has discarded its data does not let others form a new cluster
// with it.
func TestDiscard_PledgesNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		n := c.Nodes[0]
		n.Kill()
		if err := store.Dir(n.Config.DataDir).Discard("asked for"); err != nil {
			t.Fatal(err)
		}
		n.Config.BootstrapExpect = 2
		n.Start()
		fresh := c.Add(func(cfg *cluster.Config) { cfg.Name, cfg.BootstrapExpect = "a", 2 }) // the first by name asks the others
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		if err := fresh.Node.WaitReady(ctx); err == nil {
			t.Fatal("a cluster without the discarded tables was formed")
		}
	})
}

// TestNode_WrongAnswersNothing ensures that a node that knows its tables to be wrong answers nothing from them: no lookup, no
// consistent one, no snapshot, and no write, whose outcome they would tell.
func TestNode_WrongAnswersNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		n.Create("t")
		n.Put("t", "k", "v")
		n.Diverge()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		for what, ask := range map[string]func() error{
			"lookup":            func() error { _, _, err := n.Lookup("t", "k"); return err },
			"consistent lookup": func() error { _, _, err := lookupConsistent(ctx, n, []byte("k")); return err },
			"snapshot":          func() error { return n.Barrier(ctx) },
			"delete":            func() error { _, err := n.Delete(ctx, "t", "other"); return err },
			"put":               func() error { return n.TryPut("t", "k", "w", testkit.Patience) },
		} {
			if err := ask(); !errors.Is(err, dict.ErrRetry) {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}
