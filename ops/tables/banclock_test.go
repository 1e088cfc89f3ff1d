package tables_test

import (
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestProxymapTable_OverdueBan ensures that a ban ends without a leader, by the agreed time, while a forward continues.
func TestProxymapTable_OverdueBan(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 2)
		node := on(c.Leader())
		forAMinute := tables.Details{Expires: node.Now().Add(time.Minute)}
		execute(t, node, importOp(t, "", "partner.example OK\n", tables.ImportOptions{}))
		execute(t, node, writeOp("partner.example", "REJECT", forAMinute))
		execute(t, node, writeOp("192.0.2.7", "REJECT", forAMinute))
		execute(t, node, writeOp("ann@example.com", "bob@example.com", forAMinute))
		c.Followers()[0].Kill()
		table := node.ProxymapTable("t")

		time.Sleep(50 * time.Second) // The clock is simulated.
		wantAnswer(t, table, "192.0.2.7", answer{value: "REJECT", found: true})

		time.Sleep(12 * time.Second)
		wantAnswer(t, table, "192.0.2.7", answer{})
		wantAnswer(t, table, "partner.example", answer{value: "OK", found: true})
		wantAnswer(t, table, "ann@example.com", answer{value: "bob@example.com", found: true})
		explained, err := node.Probe("t", []byte("partner.example"), 0)
		if err != nil || !explained.Found || !explained.Expires.IsZero() {
			t.Errorf("Probe = %+v, %v", explained, err)
		}
	})
}

// TestProxymapTable_Allocations ensures that the lookup of a temporary value allocates nothing.
func TestProxymapTable_Allocations(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "partner.example OK\n", tables.ImportOptions{}))
		execute(t, node, writeOp("192.0.2.7", "REJECT", tables.Details{Expires: node.Now().Add(time.Hour), Note: new("a note")}))
		table := node.ProxymapTable("t")
		key := []byte("192.0.2.7")
		if allocations := testing.AllocsPerRun(1000, func() { table.LookupQuickly(key, 0) }); allocations > 0 {
			t.Errorf("%v allocations", allocations)
		}
	})
}
