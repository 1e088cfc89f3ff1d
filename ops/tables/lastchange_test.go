package tables_test

import (
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestLastChange_OfRule ensures that a rule keeps its author when others change the rest of its table.
func TestLastChange_OfRule(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		const (
			first  = "10.1.0.0/16 OK\n10.2.0.0/16 REJECT for now\n10.3.0.0/16 OK\n"
			second = "# moved\n10.3.0.0/16   OK\n10.1.0.0/16 OK\n10.2.0.0/16 REJECT\nif 10.4.0.0/16\n10.4.1.0/24 OK\nendif\n"
		)
		cidr := tables.ImportOptions{Type: dict.TypeCIDR}
		for _, step := range []struct {
			user string
			op   tables.Operation
		}{
			{user: "ann", op: importOp(t, "", first, cidr)},
			{user: "bob", op: importOp(t, "", second, cidr)},
			{user: "cy", op: writeOp("192.0.2.0/24", "REJECT", tables.Details{})},
			{user: "dee", op: writeOp("10.1.0.0/16", "DEFER", tables.Details{})},
			{user: "eve", op: writeOp("198.51.100.7", "REJECT", tables.Details{})},
		} {
			node.User = step.user
			if _, err := attempt(t.Context(), node, step.op); err != nil {
				t.Fatal(err)
			}
		}

		for address, want := range map[string]string{
			"10.3.0.1":     "ann",
			"10.2.0.1":     "bob",
			"10.4.1.1":     "bob",
			"192.0.2.1":    "cy",
			"10.1.0.1":     "dee",
			"198.51.100.7": "eve",
		} {
			found, err := node.Probe("t", []byte(address), 0)
			if got := node.LastChange(found).User; err != nil || got != want {
				t.Errorf("the rule %q is by %q (%v), want %s", found.Rule, got, err, want)
			}
		}
	})
}

// TestLastChange_OfReimportedNetwork ensures that a network which was put keeps its author when an import makes it a line of the text.
func TestLastChange_OfReimportedNetwork(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		cidr := tables.ImportOptions{Type: dict.TypeCIDR}
		execute(t, node, importOp(t, "", "10.1.0.0/16 OK\n", cidr))
		node.User = "bert"
		execute(t, node, writeOp("192.0.2.0/24", "REJECT", tables.Details{}))
		execute(t, node, writeOp("198.51.100.0/24", "REJECT", tables.Details{}))
		node.User = "carl"
		execute(t, node, importOp(t, "", "192.0.2.0/24 REJECT\n198.51.100.0/24 OK\n10.1.0.0/16 OK\n", cidr))

		for address, want := range map[string]string{"192.0.2.1": "bert", "198.51.100.1": "carl"} {
			found, err := node.Probe("t", []byte(address), 0)
			if got := node.LastChange(found).User; err != nil || got != want {
				t.Errorf("the rule %q is by %q (%v), want %s", found.Rule, got, err, want)
			}
		}
	})
}
