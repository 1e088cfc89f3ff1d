package tables_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

var unguarded = tables.Guard{Table: func(string) error { return nil }, Key: func(string, []byte) error { return nil }}

func skipNone(string) string { return "" }

// importAliases fills a table with aliases of one value.
func importAliases(t *testing.T, n tables.Node, table string, count int, value string) {
	t.Helper()
	_, err := importInto(t.Context(), n, table, tables.ImportOptions{}, func(yield func(k, v []byte) bool) {
		for i := 0; i < count && yield(fmt.Appendf(nil, "list%07d@example.com", i), []byte(value)); i++ {
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestReplace_Concurrent ensures that replacements on several nodes lose none of each other's changes, and that readers see each
// of them in both tables or in none.
func TestReplace_Concurrent(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		importAliases(t, on(c.Leader()), "t", 2, "p0.0, p1.0, p2.0")
		importAliases(t, on(c.Leader()), "u", 2, "p0.0, p1.0, p2.0")
		var all sync.WaitGroup
		for i, n := range c.Nodes {
			all.Go(func() {
				for round := range 10 {
					q := tables.Replacement{Old: fmt.Sprintf("p%d.%d", i, round), New: fmt.Sprintf("p%d.%d", i, round+1)}
					r, err := attempt(t.Context(), on(n), &tables.ReplaceRecipient{Request: q, SkipReason: skipNone})
					if both := n.FSM().State().Tables(); err != nil || len(r.Replaced.Changes) != 4 || both[0].Digest != both[1].Digest {
						t.Errorf("%s: %d changes, %v, tables %+v", q.Old, len(r.Replaced.Changes), err, both)
						return
					}
				}
			})
		}
		all.Wait()
		c.Agree()
		if got, _, _ := c.Leader().FSM().State().Lookup("u", []byte("list0000001@example.com")); string(got) != "p0.10, p1.10, p2.10" {
			t.Errorf("in the end: %s", got)
		}
	})
}

// TestReplace_Many ensures that a replacement that is larger than a log entry is one step, and is undone as one.
func TestReplace_Many(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, testkit.Size(1, 3))
		n, count := on(c.Nodes[len(c.Nodes)-1]), testkit.Size(10, 10_000)
		for _, others := range []string{"ann@example.com", strings.Repeat("x", testkit.Size(220_000, 1000))} {
			importAliases(t, n, "t", count, "bob@example.com, "+others)
			importAliases(t, n, "u", count, "bob@example.com, "+others)
			was, began := n.FSM().State().Tables()[0].Digest, time.Now()
			removal := tables.Replacement{Old: "bob@example.com", Remove: true}
			r, err := attempt(t.Context(), n, &tables.ReplaceRecipient{Request: removal, SkipReason: skipNone})
			t.Logf("replace in %d aliases: %v", 2*count, time.Since(began))
			if left, _ := n.Find(t.Context(), tables.Search{Text: "bob", Limit: 1}); err != nil || len(left.Entries) > 0 {
				t.Fatalf("%d entries are left, %v", len(left.Entries), err)
			}
			u, err := attempt(t.Context(), n, &tables.UndoChange{Index: r.Index, Guard: unguarded})
			if now := n.FSM().State().Tables(); err != nil || u.Undone.Entries != 2*count || now[0].Digest != was || now[1].Digest != was {
				t.Errorf("undo: %+v, %v", u, err)
			}
		}
		c.Agree()
	})
}

// TestUndoStep_Refusals ensures that undo reverts neither a part of a step, nor more than one.
func TestUndoStep_Refusals(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := newCluster(t, 1).Leader()
		n, k := on(node), []byte("k")
		apply := func(body fsm.Body) uint64 {
			r, err := n.Apply(t.Context(), &fsm.Command{Origin: fsm.Origin{Way: fsm.WayCommand}, Body: body})
			if err != nil || r.Err() != nil {
				t.Fatal(err, r)
			}
			return r.Index
		}
		for _, name := range []string{"t", "u", "v"} {
			node.Create(name)
		}
		shared := apply(&fsm.Write{Ops: []fsm.Op{{Way: fsm.WayCommand, Table: "t", Key: k, Value: k},
			{Way: fsm.WayCommand, Table: "u", Key: k, Value: k}}})
		if _, err := attempt(t.Context(), n, &tables.UndoChange{Index: shared, Guard: unguarded}); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("two writes in one log entry: %v", err)
		}
		edited, err := attempt(t.Context(), n, &tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: k}, {Table: "u", Key: k}}})
		if err != nil {
			t.Fatal(err)
		}
		apply(&fsm.Drop{Table: "v"})
		apply(&fsm.Rename{Table: "u", To: "v"}) // the history of the dropped table displaces that of u
		if _, err := attempt(t.Context(), n, &tables.UndoChange{Index: edited.Index, Guard: unguarded}); !errors.Is(err, opresult.ErrForgotten) {
			t.Errorf("half of the step is forgotten: %v", err)
		}
	})
}

// TestEdit_OlderNode ensures that a cluster with a node of a lower command level refuses a batch, and says what to do.
func TestEdit_OlderNode(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newWith(t, 2, func(cfg *cluster.Config) { cfg.CommandLevel = 2 }).Leader()
		n.Create("t")
		edits := []tables.Edit{{Table: "t", Key: []byte("k"), Value: []byte("v")}, {Table: "t", Key: []byte("l"), Value: []byte("v")}}
		_, err := attempt(t.Context(), on(n), &tables.EditEntries{Edits: edits})
		if !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), "upgrade all relays") || len(n.FSM().Stages()) > 0 {
			t.Errorf("%v; stages: %v", err, n.FSM().Stages())
		}
		once := tables.ImportOptions{Force: true, Accept: func(digest string) bool { return digest == "" }}
		if _, err := importInto(t.Context(), on(n), "u", once, func(func(k, v []byte) bool) {}); !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("a creation with a condition: %v", err)
		}
		importAliases(t, on(n), "u", 1, "ann")
	})
}

// TestFind_Pages ensures that the pages of a search have each hit once, in any case.
func TestFind_Pages(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		importAliases(t, n, "t", testkit.Size(1000, 1_000_000), "ann.miller@example.com, Bob.Smith@example.org")
		importAliases(t, n, "u", 3, "JÖRG@example.com, Straße\xe4")
		importAliases(t, n, "v", 4, "@AZ[`{.AZ")
		for text, want := range map[string]int{"LIST00000": 107, "jörg": 3, "SSE\xe4": 3, "\xc4": 0,
			"@az[`{.az": 4, "`az": 0, "z{": 0, "eve@example.com": 0} {
			q, hits, count, began := tables.Search{Text: text, Limit: 2}, map[tables.Hit]bool{}, 0, time.Now()
			for more := true; more; more = q.After != "" {
				page, err := n.Find(t.Context(), q)
				if q.After = page.Next; err != nil || len(page.Entries) > q.Limit {
					t.Fatal(page, err)
				}
				for _, hit := range page.Entries {
					hits[hit], count = true, count+1
				}
			}
			if t.Logf("%s: %v", text, time.Since(began)); count != want || len(hits) != want {
				t.Errorf("%s: %d hits, %d different ones, want %d", text, count, len(hits), want)
			}
		}
	})
}

// TestFind_PartsOfKeys ensures that each part of a key is found, although a table stores only once what its keys share.
func TestFind_PartsOfKeys(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		for _, keys := range [][]string{{"Jö.jo.Ann@X.org", "Jö.jo.bob@X.org"}, {"aÄb", "aÖb"}, {"abÄc", "acĄc"}, {"ab@c", "abab@c"}} {
			_, err := importInto(t.Context(), n, "t", tables.ImportOptions{Force: true}, func(yield func(k, v []byte) bool) {
				_ = yield([]byte(keys[0]), []byte("1")) && yield([]byte(keys[1]), []byte("2"))
			})
			if err != nil {
				t.Fatal(err)
			}
			key := []rune(keys[0])
			for to := range len(key) + 1 {
				for from := range to {
					text := string(key[from:to])
					got, err := n.Find(t.Context(), tables.Search{Text: text, Limit: 1})
					if len(got.Entries) == 0 || got.Entries[0].Value != "1" {
						t.Errorf("%q in %q: %v, %v", text, keys, got, err)
					}
				}
			}
		}
	})
}
