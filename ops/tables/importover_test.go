package tables_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// ascending yields the entries of m in order.
func ascending(m map[string]string) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for _, k := range slices.Sorted(maps.Keys(m)) {
			if !yield([]byte(k), []byte(m[k])) {
				return
			}
		}
	}
}

// TestNode_ImportOver ensures that an import over a table makes it what it is to be and counts rightly, wherever in the
// table it is that so much has changed that all is sent, and where it is never so much.
func TestNode_ImportOver(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	count := 8000 / stretch // half a megabyte, so that half of it does not fit into one entry of the log
	c := newCluster(t, 1)
	n := c.Nodes[0]
	value := func(generation int) string { return strings.Repeat("0", 63*stretch-14) + fmt.Sprint(generation) }
	full := func(generation int) map[string]string {
		m := map[string]string{"": "of the empty key"}
		for i := range count {
			m[fmt.Sprintf("user%05d", i)] = value(generation)
		}
		return m
	}
	rng := rand.New(rand.NewPCG(1, 2))
	changed := func(share float64, from, to int, do func(m map[string]string, key string)) map[string]string {
		m := full(0)
		for i := from; i < to; i++ {
			if rng.Float64() < share {
				do(m, fmt.Sprintf("user%05d", i))
			}
		}
		return m
	}
	change := func(m map[string]string, key string) { m[key] = value(1) }
	remove := func(m map[string]string, key string) { delete(m, key) }
	add := func(m map[string]string, key string) { m[key+"a"], m[key+"\x01"] = value(2), "" }
	all := func(m map[string]string, key string) {
		[]func(map[string]string, string){change, remove, add}[rng.IntN(3)](m, key)
	}
	for name, next := range map[string]map[string]string{
		"same":                full(0),
		"all changed":         changed(1, 0, count, change),
		"first half changed":  changed(1, 0, count/2, change),
		"second half changed": changed(1, count/2, count, change),
		"last one changed":    changed(1, count-1, count, change),
		"first half removed":  changed(1, 0, count/2, remove),
		"all but the last":    changed(1, 0, count-1, remove),
		"all but the first":   changed(1, 1, count, remove),
		"all removed":         {},
		"one behind":          {"z": "v"},
		"one before":          {"a": "v"},
		"all other":           {"": "", "a": "b", "user": "v", "user00000\x01": "v", "z": "v"},
		"all added to":        changed(1, 0, count, add),
		"tenth of all":        changed(.1, 0, count, all),
		"half of all":         changed(.5, 0, count, all),
		"all of all":          changed(1, 0, count, all),
		"fifth, then all":     changed(.2, 0, count, all),
	} {
		t.Run(name, func(t *testing.T) {
			old := full(0)
			if name == "fifth, then all" {
				old = changed(1, 0, count, all)
			}
			imported(t, n, tables.ImportOptions{Force: true}, ascending(old))
			was := n.Status().Tables[0].Version
			var want tables.ImportResult
			for k, v := range next {
				switch before, ok := old[k]; {
				case !ok:
					want.Added++
				case v != before:
					want.Changed++
				default:
					want.Unchanged++
				}
			}
			want.Removed = len(old) - want.Changed - want.Unchanged
			want.Version, want.Was = was, was
			want.Differs = want.Modified() > 0
			if got := imported(t, n, tables.ImportOptions{DryRun: true, Force: true}, ascending(next)); got != want {
				t.Errorf("a dry run: %+v, want %+v", got, want)
			}
			if table := n.Status().Tables[0]; table.Version != was || len(n.FSM().Stages()) != 0 {
				t.Errorf("a dry run has left %+v, %d stages", table, len(n.FSM().Stages()))
			}
			got := imported(t, n, tables.ImportOptions{Force: true}, ascending(next))
			if want.Version = n.Status().Tables[0].Version; got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
			if digest := n.Status().Tables[0].Digest; digest != digestOf(ascending(next)) {
				t.Error("the table is not what was imported")
			}
			if len(n.FSM().Stages()) != 0 {
				t.Errorf("%d stages are left", len(n.FSM().Stages()))
			}
		})
	}
}

// TestNode_ImportOverFails ensures that a table is as it was where an import over it breaks off, is not in order, or does
// more than it may.
func TestNode_ImportOverFails(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 20_000 / stretch
		c := newCluster(t, 2)
		n := c.Nodes[0]
		settings := dict.Settings{MaxEntries: int64(count), MaxRemoval: 20}
		if err := alter(t.Context(), on(n), &fsm.Create{Table: "t", Type: dict.TypeHash, Settings: settings}); err != nil {
			t.Fatal(err)
		}
		imported(t, n, tables.ImportOptions{}, stretched(count, same))
		was := n.Status().Tables[0]
		another := func(int) string { return "another mailbox" }
		for _, part := range []int{count / 100, count / 4 * 3} {
			// then yields a part of the entries, all of them changed, and continues with do.
			then := func(do func(yield func(k, v []byte) bool)) iter.Seq2[[]byte, []byte] {
				return func(yield func(k, v []byte) bool) {
					for k, v := range stretched(part, another) {
						if !yield(k, v) {
							return
						}
					}
					do(yield)
				}
			}
			broke := errors.New("the client has gone")
			ctx, cancel := context.WithCancelCause(patient(t))
			for name, try := range map[string]struct {
				opts    tables.ImportOptions
				entries iter.Seq2[[]byte, []byte]
				want    error
			}{
				"broken off": {entries: then(func(func(k, v []byte) bool) { cancel(broke) }), want: broke},
				"not in order": {entries: then(func(yield func(k, v []byte) bool) { yield(stretchedKey(0), nil) }),
					want: dict.ErrBadSource},
				"twice": {entries: then(func(yield func(k, v []byte) bool) {
					yield(stretchedKey(part-1), nil)
				}), want: dict.ErrBadSource},
				"twice, unchanged": {entries: func(yield func(k, v []byte) bool) {
					for range 2 {
						if !yield(stretchedKey(0), []byte(strings.Repeat(same(0), stretch))) {
							return
						}
					}
				}, want: dict.ErrBadSource},
				"too much": {entries: then(func(func(k, v []byte) bool) {}), want: fsm.ErrTooMuch},
				"too many": {opts: tables.ImportOptions{Force: true}, entries: then(func(yield func(k, v []byte) bool) {
					for i := range count + 1 {
						if !yield(fmt.Appendf(nil, "z%06d", i), []byte("v")) {
							return
						}
					}
				}), want: clustererr.ErrRefused},
			} {
				// Of these the context ends in one only.
				do := patient(t)
				if name == "broken off" {
					do = ctx
				}
				if _, err := importInto(do, on(n), "t", try.opts, try.entries); !errors.Is(err, try.want) {
					t.Errorf("%s behind %d: %v, want %v", name, part, err, try.want)
				}
				c.Eventually("no stage", func() error {
					if len(n.FSM().Stages()) != 0 {
						return fmt.Errorf("%d stages", len(n.FSM().Stages()))
					}
					return nil
				})
				if now := n.Status().Tables[0]; now.Digest != was.Digest || now.Version != was.Version {
					t.Fatalf("%s behind %d: the table has changed: %+v", name, part, now)
				}
			}
			cancel(nil)
		}
	})
}

// TestNode_ImportOverMeanwhile ensures that an import makes the table what was imported, keeps within its limits and counts
// what it has done when others have changed the table while its entries came.
func TestNode_ImportOverMeanwhile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 20_000 / stretch
		c := newCluster(t, 2)
		n, other := c.Nodes[0], c.Nodes[1]
		another := func(int) string { return "another mailbox" }
		// during yields the entries of a table and lets do happen behind three quarters of them.
		during := func(value func(i int) string, do func()) iter.Seq2[[]byte, []byte] {
			return func(yield func(k, v []byte) bool) {
				i := 0
				for k, v := range stretched(count, value) {
					if i++; i == count/4*3 {
						do()
					}
					if !yield(k, v) {
						return
					}
				}
			}
		}
		is := func(value func(i int) string) {
			t.Helper()
			if got := n.Status().Tables[0]; got.Digest != digestOf(stretched(count, value)) {
				t.Errorf("the table is not what was imported: %+v", got)
			}
			if len(n.FSM().Stages()) != 0 {
				t.Errorf("%d stages are left", len(n.FSM().Stages()))
			}
		}
		counted := func(got tables.ImportResult, want string) {
			t.Helper()
			if text := fmt.Sprint(got.Added, got.Changed, got.Removed, got.Unchanged); text != want || got.Was >= got.Version {
				t.Errorf("%+v, want %s", got, want)
			}
		}
		imported(t, n, tables.ImportOptions{}, stretched(count, same))

		counted(imported(t, n, tables.ImportOptions{}, during(same, func() {
			if _, err := other.Delete(t.Context(), "t", string(stretchedKey(7))); err != nil {
				t.Error(err)
			}
		})), fmt.Sprint(1, 0, 0, count-1))
		is(same)

		grow := func() {
			imported(t, other, tables.ImportOptions{Merge: true}, func(yield func(k, v []byte) bool) {
				for i := range count + 1 {
					if !yield(fmt.Appendf(nil, "z%06d", i), []byte("v")) {
						return
					}
				}
			})
		}
		_, err := importInto(patient(t), on(n), "t", tables.ImportOptions{}, during(another, grow))
		if !errors.Is(err, fsm.ErrTooMuch) || !strings.Contains(err.Error(), fmt.Sprintf("%d of %d entries", count+1, 2*count+1)) {
			t.Errorf("with so much more to be removed: %v", err)
		}
		if got := n.Status().Tables[0]; got.Entries != 2*count+1 {
			t.Errorf("it did something: %+v", got)
		}
		force := tables.ImportOptions{Force: true}
		imported(t, n, force, stretched(count, same))
		counted(imported(t, n, force, during(another, grow)), fmt.Sprint(0, count, count+1, 0))
		is(another)

		// Somebody else has imported the same meanwhile: nothing is written.
		imported(t, n, tables.ImportOptions{}, stretched(count, same))
		if got := imported(t, n, tables.ImportOptions{}, during(another, func() {
			imported(t, other, tables.ImportOptions{}, stretched(count, another))
		})); got.Unchanged != count || got.Version != got.Was || got.Version != n.Status().Tables[0].Version {
			t.Errorf("what the table has already: %+v, and the table %+v", got, n.Status().Tables[0])
		}
		is(another)
		// A dry run tells of the table as it is in the end.
		if got := imported(t, n, tables.ImportOptions{DryRun: true}, during(same, func() {
			imported(t, other, force, stretched(10, same))
		})); got.Added != count-10 || got.Unchanged != 10 || got.Version != n.Status().Tables[0].Version {
			t.Errorf("a dry run: %+v", got)
		}
		imported(t, n, tables.ImportOptions{}, stretched(count, another))

		counted(imported(t, n, tables.ImportOptions{}, during(same, func() {
			if err := alter(t.Context(), on(other), &fsm.Drop{Table: "t"}); err != nil {
				t.Error(err)
			}
		})), fmt.Sprint(count, 0, 0, 0))
		is(same)
		c.Agree()

		// Where little is left, that is sent and not what goes, which is less than half of the table.
		long := func(int) string { return strings.Repeat("mailbox", 9) }
		imported(t, n, tables.ImportOptions{}, stretched(count, long))
		before := n.Status().LastLogIndex
		imported(t, n, force, stretched(10, long))
		if sent := n.Status().LastLogIndex - before; sent > 5 { // two of them are for the reads before and after
			t.Errorf("%d entries of the log for ten of the table", sent)
		}
		imported(t, n, tables.ImportOptions{}, stretched(count, same))
	})
}

// TestNode_ImportIntoFilledMeanwhile ensures that an import into a table that is not there does not empty the one that somebody
// else has made and filled while its entries came.
func TestNode_ImportIntoFilledMeanwhile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		count := 20_000 / stretch // more than one chunk
		c := newCluster(t, 2)
		n, other := c.Nodes[0], c.Nodes[1]
		_, err := importInto(patient(t), on(n), "t", tables.ImportOptions{}, func(yield func(k, v []byte) bool) {
			for k, v := range stretched(count, same) {
				if !yield(k, v) {
					return
				}
			}
			imported(t, other, tables.ImportOptions{}, func(yield func(k, v []byte) bool) {
				for i := range 30 {
					if !yield(fmt.Appendf(nil, "valid%02d", i), []byte("v")) {
						return
					}
				}
			})
		})
		if !errors.Is(err, fsm.ErrTooMuch) || !strings.Contains(err.Error(), "30 of 30 entries") {
			t.Errorf("an import in place of 30 other entries: %v", err)
		}
		for _, table := range n.Status().Tables {
			if table.Name == "t" && table.Entries != 30 {
				t.Errorf("it has left %+v", table)
			}
		}
	})
}
