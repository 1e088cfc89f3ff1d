package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// warns returns an error if no warning of a node has this text.
func warns(n *clustertest.Node, text string) error {
	if !slices.ContainsFunc(on(n).Status().Warnings, func(w string) bool { return strings.Contains(w, text) }) {
		return fmt.Errorf("%s warns of %q", n.Config.Name, on(n).Status().Warnings)
	}
	return nil
}

// TestNode_TableLimit ensures that the least limit of all voters counts on each node: what makes the tables grow beyond it is an
// ErrRetry that says so, everything else works, and the status warns from 80 % on.
func TestNode_TableLimit(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const mb = 1 << 20
		limits := []int64{0, 1 << 40, 4 * mb}
		c := newWith(t, 3, func(cfg *cluster.Config) { cfg.MaxTableBytes, limits = limits[0], limits[1:] })
		n, ctx := c.Nodes[0], patient(t)
		value := func(letter string, size int) string { return strings.Repeat(letter, size) }
		load := func(table string, entries int, value string, merge bool) error {
			_, err := importInto(ctx, on(n), table, tables.ImportOptions{Merge: merge}, generation(entries, value))
			return err
		}
		accepted := func(what string, err error) {
			t.Helper()
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		refused := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, dict.ErrRetry) || !strings.Contains(err.Error(), "max_table_bytes on n3 is") {
				t.Errorf("%s: %v", what, err)
			}
		}
		put := func(i int, value string) error {
			return n.TryPut("t", fmt.Sprintf("user%06d@example.com", i), value, testkit.Patience)
		}

		accepted("import of 3 MB", load("t", 300, value("a", 10_000), false))
		if warns(n, "max_table_bytes") == nil {
			t.Errorf("warned at 3 of 4 MB: %q", on(n).Status().Warnings)
		}
		refused("import of 5 MB", load("t", 500, value("b", 10_000), false))
		refused("import of 2 MB into another table", load("other", 200, value("b", 10_000), false))
		refused("merge of 3 MB into the table", load("t", 290, value("a", 20_000), true))
		accepted("import of 3.5 MB", load("t", 350, value("c", 10_000), false))
		for _, n := range c.Nodes {
			c.Eventually("a warning at 3.5 of 4 MB", func() error { return warns(n, "max_table_bytes on n3 is 4.0 MB") })
		}

		// Now the tables are larger than what one node allows.
		c.Nodes[2].Kill()
		c.Nodes[2].Config.MaxTableBytes = mb
		c.Nodes[2].Start()
		c.Eventually("the others know the new limit", func() error { return warns(n, " is 1.0 MB") })
		refused("a longer value", put(1, value("d", 20_000)))
		refused("a new entry", put(1000, "e"))
		refused("a new table", alter(ctx, on(n), &fsm.Create{Table: "new", Type: dict.TypeHash}))
		accepted("a value of the same length", put(2, value("e", 10_000)))
		accepted("a shorter value", put(2, "f"))
		_, err := n.Delete(ctx, "t", "user000003@example.com")
		accepted("a delete", err)
		accepted("an import that replaces all by as much", load("t", 348, value("g", 10_000), false))
		accepted("an import that removes a third", load("t", 240, value("g", 10_000), false))
		accepted("a drop", alter(ctx, on(n), &fsm.Drop{Table: "t"}))
		accepted("an import into the empty cluster", load("t", 50, value("h", 10_000), false))
		if warns(n, "max_table_bytes") == nil {
			t.Errorf("warned at 0.5 of 1 MB: %q", on(n).Status().Warnings)
		}
		c.Agree()
	})
}

// TestNode_SmallNonvoter ensures that the tables may outgrow what a node without a vote allows: changes continue everywhere, it goes
// on serving, and every node warns of it.
func TestNode_SmallNonvoter(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const mb = 1 << 20
		c := newWith(t, 3, func(cfg *cluster.Config) { cfg.Voters, cfg.MaxTableBytes = 3, 100*mb })
		small := c.Add(func(cfg *cluster.Config) { cfg.Voters, cfg.MaxTableBytes = 3, mb })
		small.WaitReady()
		entries := generation(200, strings.Repeat("a", 10_000))
		if _, err := importInto(patient(t), on(c.Nodes[0]), "t", tables.ImportOptions{}, entries); err != nil {
			t.Fatalf("import of 2 MB: %v", err)
		}
		for _, n := range c.Nodes {
			n.Put("t", "written at "+n.Config.Name, "v")
		}
		c.Agree()
		for _, n := range c.Nodes {
			small.Want("t", "written at "+n.Config.Name, "v")
			if err := warns(n, "max_table_bytes on n4 is 1.0 MB"); err != nil {
				t.Error(err)
			}
		}
	})
}

// TestImport_AfterCrashedImport ensures that the chunks of a sender that has crashed do not keep its import from being repeated.
func TestImport_AfterCrashedImport(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		entries := generation(2000, strings.Repeat("v", 100))
		content, err := packed.Build(entries)
		if err != nil {
			t.Fatal(err)
		}
		limit := fsm.SizeOf(dict.TypeHash, content) * 3 / 2
		node := on(newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = limit }).Leader())
		part := fsm.StagePart{Table: "t", Type: dict.TypeHash}
		for block := range content.Drain() {
			part.Blocks = append(part.Blocks, bytes.Clone(block))
		}
		result, err := node.Apply(t.Context(), &fsm.Command{Body: &fsm.StageChunk{ID: fsm.ID{1}, Number: 1, Parts: []fsm.StagePart{part}}})
		if err != nil || result.Err() != nil {
			t.Fatal(err, result)
		}

		_, err = importInto(patient(t), node, "t", tables.ImportOptions{}, entries)
		if err != nil || len(node.FSM().Stages()) > 0 {
			t.Errorf("%v, with the stages %v", err, node.FSM().Stages())
		}
	})
}

// TestNode_MaxEntriesOnFullTables ensures that a max-entries which frees memory is accepted, however little is left.
func TestNode_MaxEntriesOnFullTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const entries = 100_000
		node := on(newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = 4 << 20 }).Leader())
		if _, err := importInto(patient(t), node, "t", tables.ImportOptions{}, generation(entries, "v")); err != nil {
			t.Fatal(err)
		}
		setMaxEntries := func(limit int64) error {
			set := &tables.AlterTable{Command: &fsm.Set{Table: "t", Change: dict.SettingsChange{MaxEntries: &limit}}}
			_, err := node.Execute(patient(t), set, tables.ExecuteOptions{})
			return err
		}

		// A table with a limit also stores the order of its writes, which would not fit for all entries.
		if err := setMaxEntries(entries - 1); !errors.Is(err, dict.ErrFull) || !strings.Contains(err.Error(), "order of its writes") {
			t.Errorf("a limit that makes the table grow: got %v, want %v", err, dict.ErrFull)
		}
		node.Memory = budget.New(budget.Config{Limit: 2 << 20, InUse: func() int64 { return 0 }}).NewReservation("")
		if err := setMaxEntries(1000); err != nil {
			t.Error(err)
		}
	})
}

// TestNode_ImportSaysWhatItNeeds ensures that an import which is too large for empty tables reports its whole size, and not that of a chunk.
func TestNode_ImportSaysWhatItNeeds(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const limit = 1 << 20
		node := on(newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = limit }).Leader())
		_, err := importInto(patient(t), node, "t", tables.ImportOptions{}, generation(200_000, "v"))
		full, isFull := errors.AsType[*cluster.FullError](err)
		if !isFull || !errors.Is(err, dict.ErrFull) || strings.Contains(err.Error(), "are full") || strings.Contains(err.Error(), "delete") {
			t.Fatalf("got %v, want a refusal that does not blame the empty tables", err)
		}

		larger := on(newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = full.Needed + limit/2 }).Leader())
		if _, err := importInto(patient(t), larger, "t", tables.ImportOptions{}, generation(200_000, "v")); err != nil {
			t.Errorf("with the %d bytes that it was said to need: %v", full.Needed, err)
		}
	})
}
