package tables_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/internal/opstest"
)

// TestTable_WriteDeadline ensures that without a quorum, twenty updates of a cache together wait for a tenth of a second, and those
// of another table for five seconds. smtp(8) delivers no mail while it waits for an update.
func TestTable_WriteDeadline(t *testing.T) {
	for name, test := range map[string]struct {
		settings dict.Settings
		want     time.Duration
	}{
		"cache":          {settings: dict.Settings{MaxEntries: 10}, want: 100 * time.Millisecond},
		"ordinary table": {want: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := newCluster(t, 3)
				n := on(c.Leader())
				opstest.Alter(t, n, &fsm.Create{Table: "t", Type: dict.TypeHash, Settings: test.settings})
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
