package tables_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// numbered yields entries number 0 up to count whose values value makes; where that is empty there is no entry.
func numbered(count int, value func(i int) string) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for i := range count {
			if v := value(i); v != "" && !yield(fmt.Appendf(nil, "user%06d@example.com", i), []byte(v)) {
				return
			}
		}
	}
}

// generation yields entries number 0 up to count with one value.
func generation(count int, value string) iter.Seq2[[]byte, []byte] {
	return numbered(count, func(int) string { return value })
}

// stretch says how many times fewer and longer the entries of a large table are. What an import does depends on their bytes, but
// the time that it takes with the race detector depends on their number.
var stretch = testkit.Size(10, 1)

// stretchedKey returns the key of entry number i of stretched.
func stretchedKey(i int) []byte {
	const size = 26 // of a key of numbered in a block, with the lengths and the offset
	return fmt.Appendf(nil, "user%06d@%sexample.com", i, strings.Repeat("x", size*(stretch-1)))
}

// stretched is like numbered, but each entry takes stretch times as many bytes in the log.
func stretched(count int, value func(i int) string) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for i := range count {
			if v := value(i); v != "" && !yield(stretchedKey(i), []byte(strings.Repeat(v, stretch))) {
				return
			}
		}
	}
}

// TestNode_Import ensures that an import is seen as a whole on every node, that small and large ones
// count rightly, and that an equal one writes nothing.
func TestNode_Import(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.Followers()[0]
		do := func(opts tables.ImportOptions, entries iter.Seq2[[]byte, []byte], want ...int) tables.ImportResult {
			t.Helper()
			r, err := importInto(patient(t), on(n), "virtual", opts, entries)
			if err != nil {
				t.Fatal(err)
			}
			if got := []int{r.Added, r.Changed, r.Removed, r.Unchanged}; !slices.Equal(got, want) {
				t.Fatalf("import: added, changed, removed, unchanged %v, want %v", got, want)
			}
			return r
		}
		many := 20_000 / stretch
		all := func(count int, value string) iter.Seq2[[]byte, []byte] {
			return stretched(count, func(int) string { return value })
		}
		do(tables.ImportOptions{DryRun: true}, all(many, "one"), many, 0, 0, 0)
		if len(n.Status().Tables) != 0 {
			t.Fatal("a dry run changed something")
		}
		do(tables.ImportOptions{}, all(many, "one"), many, 0, 0, 0)
		first := do(tables.ImportOptions{}, all(many, "one"), 0, 0, 0, many)
		if again := do(tables.ImportOptions{}, all(many, "one"), 0, 0, 0, many); again.Version != first.Version {
			t.Fatal("an equal import changed the table")
		}
		do(tables.ImportOptions{}, all(many-10, "one"), 0, 0, 10, many-10)
		do(tables.ImportOptions{Merge: true}, all(many, "one"), 10, 0, 0, many-10)
		do(tables.ImportOptions{Merge: true}, all(5, "two"), 0, 5, 0, 0)
		do(tables.ImportOptions{}, all(many, "one"), 0, 5, 0, many-5)
		c.Agree()

		stop := make(chan struct{})
		var tasks sync.WaitGroup
		for _, node := range c.Nodes {
			tasks.Go(func() {
				for tick := time.Tick(5 * time.Millisecond); ; {
					select {
					case <-stop:
						return
					case <-tick:
					}
					s, err := node.State()
					if err != nil {
						t.Error(err)
						return
					}
					table, _ := s.Table("virtual")
					seen := map[string]int{}
					for _, v := range table.All() {
						seen[string(v)]++
					}
					if len(seen) != 1 {
						t.Errorf("%s saw a mixture: %v", node.Config.Name, seen)
						return
					}
				}
			})
		}
		for i := range 3 {
			do(tables.ImportOptions{}, all(many, fmt.Sprint("gen", i)), 0, many, 0, 0)
		}
		close(stop)
		tasks.Wait()
		c.Agree()
	})
}

func same(int) string { return "mailbox" }

// everyTenth changes, removes and leaves alone.
func everyTenth(i int) string {
	switch i % 10 {
	case 0:
		return "another"
	case 1:
		return ""
	}
	return "mailbox"
}

// patient returns a context for large imports: without a deadline each of their writes has 10 s, and a busy machine needs more.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.LongPatience)
	t.Cleanup(cancel)
	return ctx
}

// imported imports into the table t, and returns the counts and versions of the result.
func imported(t *testing.T, n *clustertest.Node, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) tables.ImportResult {
	t.Helper()
	r, err := importInto(patient(t), on(n), "t", opts, entries)
	if err != nil || r.Table != "t" || r.DryRun != opts.DryRun || (r.Index == 0) != opts.DryRun {
		t.Fatalf("%+v, %v", r, err)
	}
	r.Table, r.DryRun, r.Index = "", false, 0
	return r
}

// TestNode_ImportMinimal ensures that of a large import only what has changed goes into the log, that nothing does where
// nothing has.
func TestNode_ImportMinimal(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 50_000 / stretch
		c := newCluster(t, 3)
		n := c.Nodes[0]
		before := imported(t, n, tables.ImportOptions{}, stretched(count, same)).Version
		r := imported(t, n, tables.ImportOptions{}, stretched(count, everyTenth))
		if want := (tables.ImportResult{Changed: count / 10, Removed: count / 10, Unchanged: count / 10 * 8, Version: r.Version,
			Was: before, Differs: true}); r != want {
			t.Errorf("result %+v, want %+v", r, want)
		}
		if entries := r.Version - before; entries > 8 {
			t.Errorf("it took %d entries of the log", entries)
		}
		digest := digestOf(stretched(count, everyTenth))
		c.Agree()
		for _, n := range c.Nodes {
			if got := n.Status().Tables[0].Digest; got != digest {
				t.Errorf("%s: digest %v, want %v", n.Config.Name, got, digest)
			}
		}
		again := imported(t, c.Nodes[1], tables.ImportOptions{Digest: digest}, func(func(k, v []byte) bool) {
			t.Error("entries were read that the table has")
		})
		if want := (tables.ImportResult{Unchanged: count / 10 * 9, Version: r.Version, Was: r.Version}); again != want {
			t.Errorf("again: %+v, want %+v", again, want)
		}
		other := digestOf(stretched(10, same))
		if r := imported(t, n, tables.ImportOptions{Digest: other, Merge: true}, stretched(10, same)); r.Added != 1 || r.Changed != 1 {
			t.Errorf("merged: %+v", r)
		}
	})
}

// TestNode_ImportContended ensures that an import of many changes makes the table what it is to be while others write to
// it, and tells which version it took the place of.
func TestNode_ImportContended(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 20_000 / stretch
		c := newCluster(t, 3)
		n := c.Nodes[0]
		imported(t, n, tables.ImportOptions{}, stretched(count, same))
		writes := 0
		interfere := func(*tables.Plan) error {
			writes++
			c.Nodes[1].Put("t", fmt.Sprint("late", writes), "x")
			return nil
		}
		for _, entries := range []iter.Seq2[[]byte, []byte]{stretched(count, everyTenth), stretched(count, same)} {
			result, err := on(n).Execute(patient(t), &tables.ImportTable{Table: "t", Entries: entries}, tables.ExecuteOptions{Check: interfere})
			if err != nil {
				t.Fatal(err)
			}
			r := result.Import
			at, err := tableAt(n, "t", r.Version)
			if err != nil || at.Digest().String() != digestOf(entries) {
				t.Errorf("at its version the table is another one: %v", err)
			}
			was, err := tableAt(n, "t", r.Was)
			if before, beforeErr := tableAt(n, "t", r.Version-1); err != nil || beforeErr != nil || r.Was >= r.Version ||
				was.Digest() != before.Digest() {
				t.Errorf("%+v is not what it took the place of: %v %v", r, err, beforeErr)
			}
		}
		c.Agree()
	})
}

// TestNode_ImportNewTable ensures that nobody finds a table that an import makes empty, or in part: a key that is
// not found bounces mail.
func TestNode_ImportNewTable(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx, cancel := context.WithCancel(t.Context())
		var looking sync.WaitGroup
		for _, n := range c.Nodes {
			looking.Go(func() {
				tick := time.NewTicker(100 * time.Microsecond) // a leader needs longer for the next entry
				defer tick.Stop()
				for ctx.Err() == nil {
					<-tick.C
					if _, found, err := n.Lookup("t", "user000001@example.com"); err == nil && !found {
						t.Errorf("%s has the table without its entries", n.Config.Name)
						return
					}
				}
			})
		}
		n := c.Nodes[0]
		for range 15 {
			version := imported(t, n, tables.ImportOptions{}, numbered(3, same)).Version
			if err := alter(t.Context(), on(n), &fsm.Drop{Table: "t"}); err != nil {
				t.Fatal(err)
			}
			if _, err := attempt(t.Context(), on(n), &tables.RestoreTable{Table: "t", Index: version}); err != nil {
				t.Fatal(err)
			}
			if err := alter(t.Context(), on(n), &fsm.Drop{Table: "t"}); err != nil {
				t.Fatal(err)
			}
		}
		cancel()
		looking.Wait()
	})
}

// TestNode_ImportMinimalFromFollower ensures that a node that does not lead sends only what has changed, too.
func TestNode_ImportMinimalFromFollower(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 50_000 / stretch
		c := newCluster(t, 2)
		n := c.Followers()[0]
		before := imported(t, n, tables.ImportOptions{}, stretched(count, same)).Version
		r := imported(t, n, tables.ImportOptions{}, stretched(count, everyTenth))
		if entries := r.Version - before; entries > 8 {
			t.Errorf("it took %d entries of the log", entries)
		}
	})
}

// TestNode_ImportIntoEmpty ensures that an import into a table that is empty or not there leaves nothing where the entries
// break off, are not in order, or are more than the table may have; and that the next one works.
func TestNode_ImportIntoEmpty(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 40_000 / stretch
		c := newCluster(t, 3)
		n := c.Followers()[0]
		limited := dict.Settings{MaxEntries: int64(count - 1)}
		if err := alter(t.Context(), on(n), &fsm.Create{Table: "limited", Type: dict.TypeHash, Settings: limited}); err != nil {
			t.Fatal(err)
		}
		// halfThen yields half of the entries and continues with do.
		halfThen := func(do func(yield func(k, v []byte) bool)) iter.Seq2[[]byte, []byte] {
			return func(yield func(k, v []byte) bool) {
				for k, v := range stretched(count/2, same) {
					if !yield(k, v) {
						return
					}
				}
				do(yield)
			}
		}
		gone := func() {
			t.Helper()
			for _, n := range c.Nodes {
				c.Eventually(n.Config.Name+" has no stage", func() error {
					if len(n.FSM().Stages()) != 0 {
						return fmt.Errorf("%d stages", len(n.FSM().Stages()))
					}
					return nil
				})
				for _, table := range n.Status().Tables {
					if table.Entries != 0 {
						t.Errorf("%s has %d entries in %s", n.Config.Name, table.Entries, table.Name)
					}
				}
			}
		}
		broke := errors.New("the client has gone")
		for _, existing := range []bool{false, true} {
			if existing {
				if err := alter(t.Context(), on(n), &fsm.Create{Table: "t", Type: dict.TypeHash}); err != nil {
					t.Fatal(err)
				}
			}
			ctx, cancel := context.WithCancelCause(patient(t))
			_, err := importInto(ctx, on(n), "t", tables.ImportOptions{}, halfThen(func(func(k, v []byte) bool) { cancel(broke) }))
			if !errors.Is(err, broke) {
				t.Errorf("broken off: %v", err)
			}
			gone()
			_, err = importInto(patient(t), on(n), "t", tables.ImportOptions{},
				halfThen(func(yield func(k, v []byte) bool) { yield([]byte("a"), []byte("v")) }))
			if !errors.Is(err, dict.ErrBadSource) {
				t.Errorf("not in order: %v", err)
			}
			gone()
		}
		if _, err := importInto(patient(t), on(n), "limited", tables.ImportOptions{},
			stretched(count, same)); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("too many: %v", err)
		}
		gone()
		r, err := importInto(patient(t), on(n), "limited", tables.ImportOptions{}, stretched(count-1, same))
		if err != nil || r.Added != count-1 || r.Was == 0 || r.Version <= r.Was {
			t.Errorf("as many as it may have: %+v, %v", r, err)
		}
		c.Agree()
		for _, n := range c.Nodes {
			if table := n.Status().Tables[0]; table.Digest != digestOf(stretched(count-1, same)) || table.Settings.Settings != limited {
				t.Errorf("%s has another table: %+v", n.Config.Name, table)
			}
		}
	})
}

// TestImport_IfDigestOfRules ensures that of two changes of a pattern table, both made on the condition that it is as it was,
// only one succeeds.
func TestImport_IfDigestOfRules(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := on(c.Leader())
		load := func(n tables.Node, ifDigest, text string) error {
			rules, _, err := pattern.Load(strings.NewReader(text), dict.TypeCIDR, dict.SourceOptions{})
			if err == nil {
				opts := tables.ImportOptions{Type: dict.TypeCIDR, Force: true, IfDigest: ifDigest}
				_, err = importInto(patient(t), n, "nets", opts, rules.All())
			}
			return err
		}
		if err := load(n, "", "10.0.0.0/8 OK\n"); err != nil {
			t.Fatal(err)
		}
		for round := range 5 {
			table, _ := n.FSM().State().Table("nets")
			seen := table.Digest().String()
			var errs [2]error
			var both sync.WaitGroup
			for i, node := range []tables.Node{n, on(c.Followers()[0])} {
				both.Go(func() { errs[i] = load(node, seen, fmt.Sprintf("10.0.0.0/8 OK\n192.0.2.%d REJECT %d\n", round, i)) })
			}
			both.Wait()
			if (errs[0] == nil) == (errs[1] == nil) || !errors.Is(cmp.Or(errs[0], errs[1]), opresult.ErrChanged) {
				t.Errorf("round %d: %v and %v", round, errs[0], errs[1])
			}
		}
	})
}
