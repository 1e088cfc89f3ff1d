package tables_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/dict/budget"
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

// TestImport_EvictsOldVersion ensures that an import which lacks memory evicts the previous version of its table, unless it is a dry run or
// its caller is limited to some domains.
func TestImport_EvictsOldVersion(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.run("import hash a@example.com 1", 0)
		s.save()
		s.restore()
		s.run("put a@example.com 2", 0)
		versionCount := func() int64 {
			versions, _ := s.FSM().History().Versions(s.FSM().State(), "t")
			return int64(len(versions))
		}
		const limit = 100 << 20
		fullWhileAnyVersionRemains := budget.New(budget.Config{Limit: limit, InUse: func() int64 { return 2 * limit * versionCount() }})
		importLarge := func(n tables.Node, opts tables.ExecuteOptions) error {
			n.Memory = fullWhileAnyVersionRemains.NewReservation("")
			defer n.Memory.Release()
			_, err := n.Execute(t.Context(), importOp(t, "", "a@example.com "+strings.Repeat("v", 100_000)+"\n", tables.ImportOptions{}), opts)
			return err
		}

		delegate := s.Node
		delegate.Domains = []string{"example.com"}
		if err := importLarge(delegate, tables.ExecuteOptions{}); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("the import of one domain returns %v", err)
		}
		if err := importLarge(s.Node, tables.ExecuteOptions{DryRun: true}); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("a dry run returns %v", err)
		}
		if err := importLarge(s.Node, tables.ExecuteOptions{}); err != nil {
			t.Error(err)
		}
	})
}
