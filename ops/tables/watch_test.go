package tables_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

var errEnough = errors.New("enough")

func noChange(uint64) error { return nil }

func show(e tables.Event) string {
	return fmt.Sprintf("%s %s>%s %v", e.Key, e.Old, e.New, e.Whole)
}

// follow returns the first count changes that a watch of t sees.
func follow(t *testing.T, n *clustertest.Node, from *uint64, count int) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	var seen []string
	var last uint64
	err := on(n).Watch(ctx, "t", from, func(e tables.Event) error {
		if e.Index < last {
			t.Errorf("index %d behind %d", e.Index, last)
		}
		last = e.Index
		if seen = append(seen, show(e)); len(seen) == count {
			return errEnough
		}
		return nil
	}, noChange)
	if !errors.Is(err, errEnough) {
		t.Fatalf("%v after %q", err, seen)
	}
	return seen
}

// TestNode_Watch ensures that a watch on any node sees every change once and in order, from an index on, through a
// change of the leader, and what an import and a dropped table change.
func TestNode_Watch(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.Followers()[0]
		n.Create("t")
		from := n.Status().AppliedIndex
		n.Put("t", "a", "1")
		n.Put("t", "a", "2")
		if err := c.Leader().TransferLeader(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		n.Put("t", "b", "")
		if _, err := n.Delete(t.Context(), "t", "a"); err != nil {
			t.Fatal(err)
		}
		entries := map[string]string{}
		for i := range 5000 { // more than fits into one entry of the log
			entries[fmt.Sprintf("k%05d", i)] = "v"
		}
		sorted := slices.Sorted(maps.Keys(entries))
		if _, err := importInto(t.Context(), on(n), "t", tables.ImportOptions{Force: true}, func(yield func(k, v []byte) bool) {
			for _, k := range sorted {
				if !yield([]byte(k), []byte(entries[k])) {
					return
				}
			}
		}); err != nil {
			t.Fatal(err)
		}
		if err := alter(t.Context(), on(n), &fsm.Drop{Table: "t"}); err != nil {
			t.Fatal(err)
		}
		n.Create("t")
		n.Put("t", "z", "1")
		c.Agree()
		for _, n := range c.Nodes {
			seen := follow(t, n, &from, 4+1+5000+5000+1)
			if want := []string{"a >1 false", "a 1>2 false", "b > false", "a 2> false", "b > true",
				"k00000 >v true"}; !slices.Equal(seen[:6], want) {
				t.Errorf("%s begins with %q, want %q", n.Config.Name, seen[:6], want)
			}
			if last := seen[len(seen)-1]; last != "z >1 false" {
				t.Errorf("%s ends with %q", n.Config.Name, last)
			}
		}
		if err := on(n).Watch(t.Context(), "none", nil, nil, noChange); !errors.Is(err, dict.ErrNoTable) {
			t.Errorf("a table that is not there: %v", err)
		}
	})
}

// TestNode_WatchRename ensures that a watch of a renamed table goes back to changes under its old name, and that a watch of the
// old name sees that the entries are gone.
func TestNode_WatchRename(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.Followers()[0]
		n.Create("old")
		from := n.Status().AppliedIndex
		n.Put("old", "a", "1")
		if err := alter(t.Context(), on(n), &fsm.Rename{Table: "old", To: "t"}); err != nil {
			t.Fatal(err)
		}
		n.Put("t", "b", "1")
		c.Agree()
		seen := make(chan string)
		report := func(e tables.Event) error {
			select {
			case seen <- show(e):
				return nil
			case <-t.Context().Done():
				return t.Context().Err()
			}
		}
		var watching sync.WaitGroup
		t.Cleanup(watching.Wait)
		for _, n := range c.Nodes {
			if got := follow(t, n, &from, 2); !slices.Equal(got, []string{"a >1 false", "b >1 false"}) {
				t.Errorf("%s: changes of the renamed table: %q", n.Config.Name, got)
			}
			begun := make(chan struct{})
			begin := sync.OnceFunc(func() { close(begun) })
			watching.Go(func() {
				on(n).Watch(t.Context(), "t", nil, report, func(uint64) error {
					begin()
					return nil
				})
			})
			<-begun
		}
		if err := alter(t.Context(), on(n), &fsm.Rename{Table: "t", To: "new"}); err != nil {
			t.Fatal(err)
		}
		var gone []string
		for range 2 * len(c.Nodes) {
			gone = append(gone, <-seen)
		}
		slices.Sort(gone)
		if want := []string{"a 1> true", "b 1> true"}; !slices.Equal(slices.Compact(gone), want) {
			t.Errorf("watches of the old name saw %q, want %q", gone, want)
		}
	})
}

// TestNode_WatchBusy ensures that no watch misses a change of a table that changes all the time.
func TestNode_WatchBusy(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		n := newCluster(t, 1).Nodes[0]
		n.Create("t")
		from := n.Status().AppliedIndex
		const entries, watches = 10, 20
		rounds := testkit.Size(250, 1000)
		var importing sync.WaitGroup
		t.Cleanup(importing.Wait)
		importing.Go(func() {
			for i := range rounds {
				if _, err := importInto(t.Context(), on(n), "t", tables.ImportOptions{Merge: true},
					generation(entries, fmt.Sprint(i))); err != nil {
					return // the test has ended
				}
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		var watching sync.WaitGroup
		for range watches {
			watching.Go(func() {
				seen := 0
				if err := on(n).Watch(ctx, "t", &from, func(tables.Event) error {
					if seen++; seen == rounds*entries {
						return errEnough
					}
					return nil
				}, noChange); !errors.Is(err, errEnough) {
					t.Errorf("%v after %d changes", err, seen)
				}
			})
		}
		watching.Wait()
	})
}

// TestNode_RestoreVersion ensures that a table goes back to what it was at an index, by all kinds of changes, and that
// a key tells its history.
func TestNode_RestoreVersion(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.Followers()[0]
		n.Create("t")
		n.Put("t", "stays", "1")
		n.Put("t", "changes", "1")
		n.Put("t", "goes", "1")
		c.Agree()
		table := n.Status().Tables
		version, digest := table[0].Version, table[0].Digest
		n.Put("t", "changes", "2")
		n.Put("t", "new", "2")
		if _, err := n.Delete(t.Context(), "t", "goes"); err != nil {
			t.Fatal(err)
		}
		if err := alter(t.Context(), on(n), &fsm.Drop{Table: "t"}); err != nil {
			t.Fatal(err)
		}
		if _, err := attempt(t.Context(), on(n), &tables.RestoreTable{Table: "t", Index: version}); err != nil {
			t.Fatal(err)
		}
		c.Agree()
		if got := n.Status().Tables[0]; got.Digest != digest || got.Entries != 3 {
			t.Errorf("%+v, want digest %v", got, digest)
		}
		h, err := on(n).History("t", []byte("goes"))
		if err != nil {
			t.Fatal(err)
		}
		var seen []string
		for _, e := range h.Events {
			seen = append(seen, show(e))
		}
		if want := []string{"goes >1 false", "goes 1> false", "goes >1 true"}; !slices.Equal(seen, want) {
			t.Errorf("history %q, want %q", seen, want)
		}
		if _, err := attempt(t.Context(), on(n), &tables.RestoreTable{Table: "t", Index: 1}); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("a version before the table: %v", err)
		}
		if _, err := attempt(t.Context(), on(n), &tables.RestoreTable{Table: "t", Index: 1 << 40}); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("a version to come: %v", err)
		}
	})
}

// TestNode_HistoryForgets ensures that a history is bounded and says where it begins.
func TestNode_HistoryForgets(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.Nodes[0]
		n.Create("t")
		n.Put("t", "k", "first") // The first change of a key stays, and with it the version before.
		version := n.Status().AppliedIndex
		value := make([]byte, 200<<10)
		for i := range value {
			value[i] = 'v'
		}
		for i := range 100 { // 20 MB, and as much again of old values
			n.Put("t", "k", fmt.Sprint(i, string(value)))
		}
		if _, err := attempt(t.Context(), on(n), &tables.RestoreTable{Table: "t", Index: version}); !errors.Is(err, opresult.ErrForgotten) {
			t.Errorf("restored: %v", err)
		}
		if err := on(n).Watch(t.Context(), "t", &version, nil, noChange); !errors.Is(err, opresult.ErrForgotten) {
			t.Errorf("watched: %v", err)
		}
		h, err := on(n).History("t", []byte("k"))
		if err != nil || h.Begin <= version || len(h.Events) < 20 || len(h.Events) > 60 {
			t.Errorf("%d changes behind %d, %v", len(h.Events), h.Begin, err)
		}
	})
}

// TestTable_DeleteIf ensures that a delete which rests on what its sender has seen spares an entry that was written
// since, on whatever node, and that a cluster with a node which does not know such deletes makes plain ones.
func TestTable_DeleteIf(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		a, b := c.Leader(), c.Followers()[0]
		a.Create("t")
		for i, n := range []*clustertest.Node{a, b} {
			n.Put("t", "k", "old")
			c.Agree()
			a.Put("t", "k", "fresh")
			c.Agree()
			table := on(n).Table("t", fsm.WayProxywrite)
			if found, err := table.DeleteIf(t.Context(), []byte("k"), []byte("old")); !found || err != nil {
				t.Errorf("%d: a refreshed entry: %v %v", i, found, err)
			}
			if v, ok, err := n.Lookup("t", "k"); string(v) != "fresh" || !ok || err != nil {
				t.Errorf("%d: it is %q %v %v", i, v, ok, err)
			}
			if found, err := table.DeleteIf(t.Context(), []byte("k"), []byte("fresh")); !found || err != nil {
				t.Errorf("%d: an old entry: %v %v", i, found, err)
			}
			if found, err := table.DeleteIf(t.Context(), []byte("k"), []byte("fresh")); found || err != nil {
				t.Errorf("%d: no entry: %v %v", i, found, err)
			}
		}
		// The sender has not applied yet what another node has written.
		b.Put("t", "k", "old")
		var writing sync.WaitGroup
		for range 50 {
			a.Put("t", "k", "old")
			writing.Go(func() { a.TryPut("t", "k", "fresh", testkit.Patience) })
			if _, err := on(b).Table("t", fsm.WayProxywrite).DeleteIf(t.Context(), []byte("k"), []byte("old")); err != nil {
				t.Error(err)
			}
			writing.Wait()
			if v, ok, err := a.Lookup("t", "k"); string(v) != "fresh" || !ok || err != nil {
				t.Fatalf("a fresh entry was deleted: %q %v %v", v, ok, err)
			}
		}
	})
}

// TestNode_OlderNode ensures that a leader takes no command that a node of the cluster cannot carry out, for the node would
// end; that it names the node; and that other writes continue.
func TestNode_OlderNode(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newWith(t, 3, func(cfg *cluster.Config) {
			cfg.CommandLevel = 2
			cfg.LevelOf = func(command []byte) int { // as if only the new version had tables of this name
				if bytes.Contains(command, []byte("networks")) {
					return 2
				}
				return 1
			}
			if cfg.Name == "n2" {
				cfg.CommandLevel, cfg.Version = 1, "0.1"
			}
		})
		older := c.Nodes[1]
		older.Create("t")
		for _, n := range c.Nodes {
			err := alter(t.Context(), on(n), &fsm.Create{Table: "networks", Type: "cidr"})
			if !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), "n2 runs version 0.1, which does not support "+
				"this command") {
				t.Errorf("%s: a table that n2 cannot keep: %v", n.Config.Name, err)
			}
			n.Put("t", n.Config.Name, "v")
		}
		older.Kill()
		older.Config.CommandLevel = 2
		older.Start()
		older.WaitReady()
		c.Eventually("all can, and the leader knows", func() error {
			return alter(t.Context(), on(c.Leader()), &fsm.Create{Table: "networks", Type: "cidr"})
		})
		c.Agree()
	})
}

// TestWatch_Renamed ensures that who watches a table sees the entries of another one that takes its place.
func TestWatch_Renamed(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := on(c.Nodes[0])
		for table, key := range map[string]string{"live": "old", "next": "new"} {
			c.Nodes[0].Create(table)
			c.Nodes[0].Put(table, key, "v")
		}
		var seen []string
		done := errors.New("done")
		steps := []fsm.Body{&fsm.Drop{Table: "live"}, &fsm.Rename{Table: "next", To: "live"}}
		err := n.Watch(patient(t), "live", nil, func(e tables.Event) error {
			if seen = append(seen, e.Op()+" "+string(e.Key)); len(seen) == 2 {
				return done
			}
			return nil
		}, func(uint64) error {
			if len(steps) == 0 {
				return nil
			}
			step := steps[0]
			steps = steps[1:]
			return alter(t.Context(), n, step)
		})
		if !errors.Is(err, done) || !slices.Equal(seen, []string{"delete old", "put new"}) {
			t.Errorf("%q, %v", seen, err)
		}
	})
}
