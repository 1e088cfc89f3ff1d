package tables_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestTable_WriteDeadline ensures that without a quorum, twenty updates of a cache together wait for a tenth of a second, and those
// of another table for five seconds. smtp(8) delivers no mail while it waits for an update.
func TestTable_WriteDeadline(t *testing.T) {
	for name, test := range map[string]struct {
		create func(t *testing.T, n tables.Node)
		want   time.Duration
	}{
		"cache":              {create: createAsOperator(dict.Settings{MaxEntries: 10}), want: 100 * time.Millisecond},
		"ordinary table":     {create: createAsOperator(dict.Settings{}), want: 5 * time.Second},
		"created by postmap": {create: createThroughProxywrite, want: 5 * time.Second},
		"missing table":      {create: func(*testing.T, tables.Node) {}, want: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := newCluster(t, 3)
				n := on(c.Leader())
				test.create(t, n)
				for _, follower := range c.Followers() {
					follower.Kill()
				}

				table := n.Table("t", fsm.WayProxywrite)
				began := time.Now()
				for range 20 {
					ctx, cancel := context.WithTimeout(t.Context(), table.WriteWithin())
					err := table.Update(ctx, []byte("k"), []byte("v"))
					cancel()
					if !errors.Is(err, dict.ErrRetry) {
						t.Fatalf("an update without a quorum: %v", err)
					}
				}
				if took := time.Since(began); took != test.want {
					t.Errorf("the updates took %v, want %v", took, test.want)
				}
			})
		})
	}
}

// createAsOperator returns a function that creates the table "t" as an operator does.
func createAsOperator(settings dict.Settings) func(*testing.T, tables.Node) {
	return func(t *testing.T, n tables.Node) {
		opstest.Alter(t, n, &fsm.Create{Table: "t", Type: dict.TypeHash, Settings: settings})
	}
}

// createThroughProxywrite creates the table "t" as the proxymap server does when postmap(1) opens it.
func createThroughProxywrite(t *testing.T, n tables.Node) {
	if err := n.ProxymapTable("t").Create(t.Context()); err != nil {
		t.Fatal(err)
	}
}
