package tables_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// pass tells a table that so much time has passed, hour by hour.
func pass(t *testing.T, n *clustertest.Node, name string, hours int) {
	t.Helper()
	for range hours {
		table, _ := n.FSM().State().Table(name)
		r, err := on(n).Apply(patient(t), &fsm.Command{
			Body: &fsm.Expire{Table: name, From: table.Clock(), To: table.Clock() + time.Hour}})
		if err != nil || r.Status != fsm.Applied {
			t.Fatalf("%+v, %v", r, err)
		}
	}
}

// TestNode_ImportRefreshes ensures that an import counts as a write of each entry that it repeats, however it finds that nothing
// differs, and that entries which no import repeats expire.
func TestNode_ImportRefreshes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.Followers()[0]
		count := testkit.Size(1100, 2500) // more than are written again in one step
		for name, again := range map[string]struct {
			opts  tables.ImportOptions
			count int // entries in the second import
			stay  int
		}{
			"merge":             {tables.ImportOptions{Merge: true}, count / 2, count / 2},
			"merge with more":   {tables.ImportOptions{Merge: true}, count + 1, count + 1},
			"all":               {tables.ImportOptions{}, count, count},
			"all, known digest": {tables.ImportOptions{Digest: digestOf(numbered(count, same))}, count, count},
			"restore":           {tables.ImportOptions{Force: true, Way: fsm.WayRestore}, count, count},
			"dry run":           {tables.ImportOptions{DryRun: true}, count, 0},
			"refused":           {tables.ImportOptions{}, count / 4, 0},
		} {
			name = strings.ReplaceAll(strings.ReplaceAll(name, ",", ""), " ", "_")
			createWith(t, n, name, dict.Settings{ExpireAfter: 24 * time.Hour})
			if _, err := importInto(patient(t), on(n), name, tables.ImportOptions{}, numbered(count, same)); err != nil {
				t.Fatal(err)
			}
			pass(t, n, name, 20)
			r, err := importInto(patient(t), on(n), name, again.opts, numbered(again.count, same))
			if name == "refused" {
				if !errors.Is(err, fsm.ErrTooMuch) {
					t.Errorf("%s: %+v, %v", name, r, err)
				}
			} else if err != nil || r.Unchanged != min(again.count, count) || r.Changed != 0 {
				t.Errorf("%s: %+v, %v", name, r, err)
			}
			pass(t, n, name, 20)
			var left int
			c.Eventually("the leader has removed what has expired", func() error {
				table, _ := n.FSM().State().Table(name)
				if left = table.Len(); table.Overdue() {
					return fmt.Errorf("%d entries are left", left)
				}
				return nil
			})
			if left != again.stay {
				t.Errorf("%s: %d entries stay, want %d", name, left, again.stay)
			}
			if _, entries := n.FSM().History().Imports(n.FSM().State(), name); len(entries) > 1 {
				t.Errorf("%s: the history shows %d imports that changed something", name, len(entries))
			}
		}
		c.Agree()
	})
}
