package tables_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

func createWith(t *testing.T, n *clustertest.Node, name string, s dict.Settings) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	if err := alter(ctx, on(n), &fsm.Create{Table: name, Type: dict.TypeHash, Settings: s}); err != nil {
		t.Fatal(err)
	}
}

// gone waits until no node that runs has a key.
func gone(c *clustertest.Cluster, nodes []*clustertest.Node, table string, keys ...string) {
	c.Eventually("old entries are gone", func() error {
		for _, n := range nodes {
			for _, key := range keys {
				if _, found, err := n.Lookup(table, key); found || err != nil {
					return fmt.Errorf("%s on %s: %v %v", key, n.Config.Name, found, err)
				}
			}
		}
		return nil
	})
}

// TestNode_Expiry ensures that entries which nobody writes expire on all nodes, that one that is written again and again
// never does, whatever becomes of the leader, and that a node which was down comes to the same.
func TestNode_Expiry(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		const life = time.Second
		createWith(t, c.Nodes[0], "cache", dict.Settings{ExpireAfter: life})
		createWith(t, c.Nodes[0], "slower", dict.Settings{ExpireAfter: 10 * life})
		c.Agree()
		leader := c.Leader()
		survivors := c.Followers()
		began := time.Now()
		leader.Put("slower", "old", "v")
		leader.Put("cache", "old", "v")
		leader.Put("cache", "old2", "v")
		survivors[0].Put("cache", "fresh", "v0")

		var refreshing sync.WaitGroup
		stop := make(chan struct{})
		refreshing.Go(func() {
			for i := 1; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(life / 8):
				}
				survivors[0].TryPut("cache", "fresh", fmt.Sprint("v", i), life/2)
				if _, found, err := survivors[0].Lookup("cache", "fresh"); !found || err != nil {
					t.Errorf("the entry that is refreshed: %v %v", found, err)
					return
				}
			}
		})
		leader.Kill()
		next := c.Leader()
		gone(c, survivors, "cache", "old", "old2")
		// The refreshed one lives on through a hand-over, and goes when it is left alone.
		if err := next.TransferLeader(t.Context(), ""); err != nil {
			t.Error(err)
		}
		survivors[1].Put("cache", "second", "v")
		close(stop)
		refreshing.Wait()
		gone(c, survivors, "cache", "second", "fresh")
		_, found, err := survivors[1].Lookup("slower", "old") // three leaders have counted
		if took := time.Since(began); err != nil || !found && took < 10*life {
			t.Errorf("an entry that may stay for %v: %v %v after %v", 10*life, found, err, took)
		}
		if err := alter(t.Context(), on(survivors[1]), &fsm.Drop{Table: "slower"}); err != nil {
			t.Error(err)
		}
		leader.Start()
		leader.WaitReady()
		c.Agree()
		if info := leader.Status().Tables[0]; info.Entries != 0 || info.Expired != 4 || info.Settings.ExpireAfter != life {
			t.Errorf("on the node that was away: %+v", info)
		}
		testkit.Eventually(t, "nothing is left to expire, and the log rests", func() error {
			before := c.Leader().Status().LastLogIndex
			time.Sleep(2 * 500 * time.Millisecond) // two looks of the leader
			if now := c.Leader().Status().LastLogIndex; now != before {
				return fmt.Errorf("%d new log entries", now-before)
			}
			return nil
		})
	})
}

// TestNode_MaxEntries ensures that a cache that is written through all nodes never shows more entries than it may, and
// that an import which would not fit is refused.
func TestNode_MaxEntries(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		createWith(t, c.Nodes[0], "cache", dict.Settings{MaxEntries: 10})
		c.Agree()
		var writing sync.WaitGroup
		for i, n := range c.Nodes {
			writing.Go(func() {
				for k := range 20 {
					n.Put("cache", fmt.Sprintf("k%d-%d", i, k), "v")
					if got := n.Status().Tables[0].Entries; got > 10 {
						t.Errorf("%d entries", got)
					}
				}
			})
		}
		writing.Wait()
		c.Agree()
		if info := c.Nodes[2].Status().Tables[0]; info.Entries != 10 || info.Evicted != 50 {
			t.Errorf("%+v", info)
		}
		many := func(yield func(k, v []byte) bool) {
			for i := range 11 {
				if !yield(fmt.Appendf(nil, "%03d", i), []byte("v")) {
					return
				}
			}
		}
		_, err := importInto(t.Context(), on(c.Nodes[1]), "cache", tables.ImportOptions{Force: true}, many)
		if !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), "11 entries, and its max-entries is 10") {
			t.Errorf("import of too much: %v", err)
		}
	})
}

// TestNode_SettingsKept ensures that snapshots carry the settings of tables, and that loads and restores of versions
// keep them.
func TestNode_SettingsKept(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n, ctx := c.Nodes[0], t.Context()
		limits := dict.Settings{MaxEntries: 1000, ExpireAfter: dict.Day, WriteDeadline: time.Second, MaxStaleness: time.Hour}
		createWith(t, n, "cache", limits)
		n.Put("cache", "k", "v")
		at := n.Status().AppliedIndex
		want := func(what string, s dict.Settings) {
			t.Helper()
			state, err := n.State()
			if err != nil {
				t.Fatal(err)
			}
			if table, ok := state.Table("cache"); !ok || table.Settings != s {
				t.Errorf("%s: there %v, %+v; want %+v", what, ok, table, s)
			}
		}
		var file, before bytes.Buffer
		if err := on(n).SaveSnapshot(ctx, &file); err != nil {
			t.Fatal(err)
		}
		one := func(yield func(k, v []byte) bool) { yield([]byte("a"), []byte("b")) }
		if _, err := importInto(ctx, on(n), "cache", tables.ImportOptions{Force: true}, one); err != nil {
			t.Fatal(err)
		}
		want("import", limits)
		if err := alter(ctx, on(n), &fsm.Set{Table: "cache", Change: dict.Settings{}.Change()}); err != nil {
			t.Fatal(err)
		}
		want("cleared", dict.Settings{})
		if err := on(n).SaveSnapshot(ctx, &before); err != nil {
			t.Fatal(err)
		}
		if _, err := attempt(ctx, on(n), &tables.LoadSnapshot{Snapshot: bytes.NewReader(file.Bytes()), Tables: []string{"cache"}}); err != nil {
			t.Fatal(err)
		}
		want("restored", limits)
		n.Want("cache", "k", "v")
		if _, err := attempt(ctx, on(n), &tables.LoadSnapshot{Snapshot: &before}); err != nil {
			t.Fatal(err)
		}
		want("restored from a file without settings", dict.Settings{})
		if err := alter(ctx, on(n), &fsm.Set{Table: "cache", Change: limits.Change()}); err != nil {
			t.Fatal(err)
		}
		if _, err := attempt(ctx, on(n), &tables.RestoreTable{Table: "cache", Index: at}); err != nil {
			t.Fatal(err)
		}
		want("former version", limits)
		if err := alter(ctx, on(n), &fsm.Drop{Table: "cache"}); err != nil {
			t.Fatal(err)
		}
		if _, err := attempt(ctx, on(n), &tables.RestoreTable{Table: "cache", Index: at}); err != nil {
			t.Fatal(err)
		}
		want("former version of a table that was dropped", limits)
		n.Want("cache", "k", "v")
		if err := alter(ctx, on(n), &fsm.Set{Table: "none", Change: limits.Change()}); !errors.Is(err, dict.ErrNoTable) {
			t.Errorf("settings of a table that is not there: %v", err)
		}
		bad := -1 * time.Second
		set := &fsm.Set{Table: "cache", Change: dict.SettingsChange{ExpireAfter: &bad}}
		if err := alter(ctx, on(n), set); !errors.Is(err, dict.ErrBadSource) {
			t.Errorf("bad settings: %v", err)
		}
	})
}

// TestNode_RestoreBeforeLimit ensures that a dropped table comes back with all entries that it had at a version, also
// where it got a limit for fewer of them later.
func TestNode_RestoreBeforeLimit(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n, ctx := newCluster(t, 1).Nodes[0], t.Context()
		n.Create("t")
		n.Put("t", "a", "1")
		n.Put("t", "b", "2")
		at := n.Status().AppliedIndex
		if err := alter(ctx, on(n), &fsm.Set{Table: "t", Change: dict.Settings{MaxEntries: 1}.Change()}); err != nil {
			t.Fatal(err)
		}
		n.Want("t", "a", "")
		if _, err := attempt(ctx, on(n), &tables.RestoreTable{Table: "t", Index: at}); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("restored in spite of the limit: %v", err)
		}
		if err := alter(ctx, on(n), &fsm.Drop{Table: "t"}); err != nil {
			t.Fatal(err)
		}
		if _, err := attempt(ctx, on(n), &tables.RestoreTable{Table: "t", Index: at}); err != nil {
			t.Fatal(err)
		}
		n.Want("t", "a", "1")
		n.Want("t", "b", "2")
	})
}

// TestTable_MaxStaleness ensures that lookups in a table with a limit end with it on a node without a leader, also
// after a restart, while other tables are answered, and that they come back with a leader.
func TestTable_MaxStaleness(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		createWith(t, c.Nodes[0], "strict", dict.Settings{MaxStaleness: 500 * time.Millisecond})
		c.Nodes[0].Create("lax")
		for _, table := range []string{"strict", "lax"} {
			c.Nodes[0].Put(table, "k", "v")
		}
		c.Agree()
		alone := c.Nodes[2]
		for _, n := range c.Nodes[:2] {
			n.Kill()
		}
		refused := func() error {
			if _, _, err := alone.Lookup("strict", "k"); !errors.Is(err, dict.ErrRetry) || errors.Is(err, dict.ErrNoTable) {
				return fmt.Errorf("lookup: %v", err)
			}
			if _, _, _, err := on(alone).Table("strict", fsm.WayCommand).Next(nil); !errors.Is(err, dict.ErrRetry) {
				return fmt.Errorf("sequence: %v", err)
			}
			if s := on(alone).Status(); !slices.ContainsFunc(s.Warnings,
				func(w string) bool { return strings.Contains(w, "max-staleness of table strict:") }) {
				return fmt.Errorf("warnings %q", s.Warnings)
			}
			return nil
		}
		c.Eventually("the strict table is stale", refused)
		alone.Want("lax", "k", "v")
		alone.Kill()
		alone.Start()
		alone.WaitReady()
		if err := refused(); err != nil {
			t.Errorf("after a restart without a leader: %v", err)
		}
		alone.Want("lax", "k", "v")
		c.Nodes[0].Start()
		c.Eventually("it is answered again", func() error {
			v, _, err := alone.Lookup("strict", "k")
			if string(v) != "v" {
				return fmt.Errorf("%q %v", v, err)
			}
			return nil
		})
		key, table := []byte("k"), on(alone).Table("strict", fsm.WayCommand)
		if n := testing.AllocsPerRun(1000, func() { table.Lookup(key) }); n != 0 {
			t.Errorf("a lookup allocates %v times", n)
		}
	})
}

// TestNode_ExpiryHeldUp ensures that the time for which the log does not take a command that tells time makes nothing older
// that was written meanwhile.
func TestNode_ExpiryHeldUp(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		disk := &testkit.Disk{}
		n := newWith(t, 1, func(cfg *cluster.Config) { cfg.LogFault = disk.Fault }).Nodes[0]
		createWith(t, n, "cache", dict.Settings{ExpireAfter: time.Hour})
		n.Put("cache", "k", "v")
		disk.Fail(syscall.ENOSPC)
		var released time.Time
		time.AfterFunc(300*time.Millisecond, func() {
			released = time.Now()
			disk.Heal()
		})
		if since := tables.TellTime(t.Context(), n.Node, "cache", 2*time.Minute); since.Before(released) {
			t.Errorf("time counts from %v before the command was taken", released.Sub(since))
		}
	})
}

// TestNode_ImportIntoFull ensures that a table which holds as many entries as it may is equal to what is imported.
func TestNode_ImportIntoFull(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newCluster(t, 1).Nodes[0]
		createWith(t, n, "t", dict.Settings{MaxEntries: 10})
		for i := range 10 {
			n.Put("t", fmt.Sprintf("user%06d@example.com", 10-i), "mailbox") // those that stay are the oldest
		}
		imported(t, n, tables.ImportOptions{}, numbered(10, same)) // number 0 comes, number 10 goes
		if info := n.Status().Tables[0]; info.Entries != 10 || info.Evicted != 0 || info.Digest != digestOf(numbered(10, same)) {
			t.Errorf("%+v", info)
		}
	})
}
