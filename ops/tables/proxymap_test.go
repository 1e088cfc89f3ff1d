package tables_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/opstest"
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
		wantAnswer(t, node.ProxymapTable("users"), "ann", answer{value: "OK", found: true})
		wantAnswer(t, node.ProxymapTable("strict"), "ann", answer{err: dict.ErrRetry})
		wantAnswer(t, node.Table("users", fsm.WayCommand), "ann", answer{err: dict.ErrRetry})
	})
}

// TestProxymapTable_Answers ensures that only a key which an existing table lacks is "not found".
func TestProxymapTable_Answers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		opstest.Import(t, node, "users", opstest.Pairs("ann", "OK"))
		wantAnswer(t, node.ProxymapTable("users"), "ann", answer{value: "OK", found: true})
		wantAnswer(t, node.ProxymapTable("users"), "bob", answer{})
		wantAnswer(t, node.ProxymapTable("missing"), "ann", answer{err: dict.ErrNoTable})
	})
}

// TestProxymapTable_NeverWaits ensures that a node without a quorum keeps finding its entries, and that a lookup waits neither for the
// network nor for a pending write.
func TestProxymapTable_NeverWaits(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		node := on(c.Leader())
		opstest.Import(t, node, "users", opstest.Pairs("ann", "OK"))
		for _, follower := range c.Followers() {
			follower.Kill()
		}

		table := node.ProxymapTable("users")
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), table.WriteWithin())
			defer cancel()
			if err := table.Update(ctx, []byte("bob"), []byte("OK")); !errors.Is(err, dict.ErrRetry) {
				t.Errorf("an update without a quorum: %v", err)
			}
		})
		for range 60 {
			time.Sleep(time.Second)
			began := time.Now()
			wantAnswer(t, table, "ann", answer{value: "OK", found: true})
			if took := time.Since(began); took > 0 {
				t.Fatalf("a lookup has waited for %v", took)
			}
		}
	})
}

// TestProxymapTable_ExpensiveRule ensures that a lookup which is too expensive for the event loop fails there, instead of missing the key.
func TestProxymapTable_ExpensiveRule(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "/spam/ REJECT\n", tables.ImportOptions{Type: dict.TypePCRE}))
		table := node.ProxymapTable("t")
		wantAnswer(t, table, "spam", answer{value: "REJECT", found: true})

		long := []byte(strings.Repeat("x", pattern.InlineBudget) + "spam")
		if _, found, err := table.LookupQuickly(long, 0); !errors.Is(err, pattern.ErrOverBudget) {
			t.Errorf("LookupQuickly = %v, %v, want ErrOverBudget", found, err)
		}
		if value, _, err := table.LookupFlags(long, 0); err != nil || string(value) != "REJECT" {
			t.Errorf("LookupFlags = %q, %v, want REJECT", value, err)
		}
	})
}

// An answer is the result of a lookup.
type answer struct {
	value string
	found bool
	err   error
}

// wantAnswer looks up a key with both methods that the proxymap server calls. Most of Postfix's lookups reach LookupQuickly.
func wantAnswer(t *testing.T, table *tables.Table, key string, want answer) {
	t.Helper()
	check := func(method string, lookup func([]byte, dict.Flags) ([]byte, bool, error)) {
		t.Helper()
		value, found, err := lookup([]byte(key), 0)
		if string(value) != want.value || found != want.found || !errors.Is(err, want.err) {
			t.Errorf("%s(%q) = %q, %v, %v, want %q, %v, %v", method, key, value, found, err, want.value, want.found, want.err)
		}
	}
	check("LookupFlags", table.LookupFlags)
	check("LookupQuickly", table.LookupQuickly)
}
