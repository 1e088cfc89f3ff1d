package tables_test

import (
	"errors"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/internal/opstest"
	"postraft/ops/tables"
)

// TestProxymapTable_Behind ensures that a node which may be behind answers Postfix from its earlier tables, unless max-staleness forbids
// that, and that it answers no other reader.
func TestProxymapTable_Behind(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2, nil)
		relay := c.Leader()
		node := tables.Node{Node: relay.Node}
		opstest.Alter(t, node, &fsm.Create{Table: "strict", Type: dict.TypeHash, Settings: dict.Settings{MaxStaleness: time.Hour}})
		opstest.Import(t, node, "users", opstest.Pairs("ann", "OK"))
		for _, each := range c.Nodes {
			each.Kill()
		}
		relay.Start()
		node = tables.Node{Node: relay.Node}

		if _, isCutOff := node.Outage(); !isCutOff {
			t.Error("the tables are not stale")
		}
		if value, _, err := node.ProxymapTable("users").Lookup([]byte("ann")); err != nil || string(value) != "OK" {
			t.Errorf("Postfix gets %q, %v", value, err)
		}
		if _, _, err := node.ProxymapTable("strict").Lookup([]byte("ann")); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("with max-staleness, Postfix gets %v", err)
		}
		if _, _, err := node.Table("users", fsm.WayCommand).Lookup([]byte("ann")); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("another reader gets %v", err)
		}
	})
}
