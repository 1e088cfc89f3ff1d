package tables_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict/budget"
	"postraft/dict/testkit"
	"postraft/ops/tables"
)

// TestImport_MergeNeedsRoom ensures that a merge is refused if the part of the table that it copies does not fit the memory budget.
func TestImport_MergeNeedsRoom(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const entries = 4000 // of 1 kB
		n := newCluster(t, 1).Nodes[0]
		if _, err := importInto(t.Context(), on(n), "t", tables.ImportOptions{}, generation(entries, strings.Repeat("v", 1000))); err != nil {
			t.Fatal(err)
		}
		oneMegabyte := budget.New(budget.Config{Limit: 1 << 20, InUse: func() int64 { return 0 }})
		mergeEvery := func(nth int) error {
			limited := on(n)
			limited.Memory = oneMegabyte.NewReservation("")
			defer limited.Memory.Release()
			_, err := importInto(t.Context(), limited, "t", tables.ImportOptions{Merge: true}, numbered(entries, func(i int) string {
				if i%nth != 0 {
					return ""
				}
				return "merged"
			}))
			return err
		}

		before := n.Status().Tables[0].Digest
		if err := mergeEvery(4); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("a merge that copies the whole table: %v, want %v", err, budget.ErrExhausted)
		}
		if n.Status().Tables[0].Digest != before {
			t.Error("the refused merge has changed the table")
		}
		if err := mergeEvery(40); err != nil {
			t.Errorf("a merge that copies few leaves: %v", err)
		}
	})
}
