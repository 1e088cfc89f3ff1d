package changeset_test

import (
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/opstest"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// TestItemOfKey ensures that an item has both the permanent and the temporary value of a key, wherever its table stores them.
func TestItemOfKey(t *testing.T) {
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "aliases", opstest.Pairs("sales", "ann"))

	// A cidr table stores imported rules in one place and written rules in another, so this one gets both.
	opstest.Execute(t, node, &tables.ImportTable{
		Table:   "clients",
		Options: tables.ImportOptions{Type: dict.TypeCIDR},
		Entries: pattern.Entries([]byte("192.0.2.0/24 OK\n2001:db8::/32 OK\n")),
	})
	opstest.Execute(t, node, &tables.WriteEntry{
		Table: "clients",
		Key:   []byte("203.0.113.0/24"),
		Value: []byte("HOLD"),
	})
	opstest.Execute(t, node, &tables.WriteEntry{
		Table:   "clients",
		Key:     []byte("2001:db8::/32"),
		Value:   []byte("REJECT"),
		Details: tables.Details{Expires: time.Now().Add(dict.Day)},
	})

	tests := []struct {
		name          string
		table         string
		key           string
		wantPermanent string
		wantTemporary string
	}{
		{name: "alias", table: "aliases", key: "sales", wantPermanent: "ann"},
		{name: "missing table", table: "missing", key: "sales"},
		{name: "imported network", table: "clients", key: "192.0.2.0/24", wantPermanent: "OK"},
		{name: "written network", table: "clients", key: "203.0.113.0/24", wantPermanent: "HOLD"},
		{name: "banned network", table: "clients", key: "2001:db8::/32", wantPermanent: "OK", wantTemporary: "REJECT"},
		{name: "other spelling", table: "clients", key: "[2001:db8:0::]/32", wantPermanent: "OK", wantTemporary: "REJECT"},
		{name: "address inside a network", table: "clients", key: "192.0.2.1"},
		{name: "not a network", table: "clients", key: "sales"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			table, _ := node.FSM().State().Table(test.table)
			item := changeset.ItemOfKey(table, []byte(test.key))
			if got := string(item.Permanent.Value); got != test.wantPermanent {
				t.Errorf("the permanent value is %q, want %q", got, test.wantPermanent)
			}
			if got := string(item.Temporary.Value); got != test.wantTemporary {
				t.Errorf("the temporary value is %q, want %q", got, test.wantTemporary)
			}
		})
	}
}
