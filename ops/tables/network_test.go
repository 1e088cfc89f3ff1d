package tables_test

import (
	"bytes"
	"errors"
	"iter"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables"
)

func textOf(entries iter.Seq2[[]byte, []byte]) string {
	return strings.ReplaceAll(string(pattern.Text(entries)), "\t", " ")
}

// TestNetworks ensures that put and delete give a cidr table the text that a person would have written, and that lookups agree
// with that text.
func TestNetworks(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		const block = "if 10.0.0.0/8\n10.2.0.0/16 inner\nendif\n"
		const text = "# office\n10.1.0.0/16 OK\n" + block + "[10.0.0.0]/8 REJECT\n# why\n  go away\n"
		const edited = "# office\n10.1.0.0/16 OK\n" + block + "10.0.0.0/8 DEFER\n# why\n"
		cidr := tables.ImportOptions{Type: dict.TypeCIDR}
		ban := tables.Details{Expires: time.Now().Add(time.Hour)}

		for _, step := range []struct {
			op   tables.Operation
			want string
		}{
			{importOp(t, "", text, cidr), text},
			{writeOp("10.1.2.3/32", "host", tables.Details{}), "10.1.2.3 host\n" + text},
			{writeOp("10.1.2.0/24", "net", tables.Details{Note: new("lab")}), "10.1.2.0/24 net\n10.1.2.3 host\n" + text},
			{writeOp("10.1.2.3", "moved", tables.Details{}), "10.1.2.0/24 net\n10.1.2.3 moved\n" + text},
			{writeOp("10.1.2.3", "ban", ban), "10.1.2.3 ban\n10.1.2.0/24 net\n10.1.2.3 moved\n" + text},
			{writeOp("10.0.0.0/8", "DEFER", tables.Details{}), "10.1.2.3 ban\n10.1.2.0/24 net\n10.1.2.3 moved\n" + edited},
			{importOp(t, "", "10.1.2.0/24\tnet\n10.1.2.3\tmoved\n"+strings.Replace(edited, "8 DEFER", "8\tDEFER", 1), cidr),
				"10.1.2.3 ban\n10.1.2.0/24 net\n10.1.2.3 moved\n" + edited},
			{importOp(t, "", text+"10.1.2.0/24 kept\n", cidr), "10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{writeOp("[2001:DB8::]/32", "six", ban), "2001:db8::/32 six\n10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{&tables.UndoEntry{Table: "t", Key: []byte("2001:db8:0::/32")}, "10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{writeOp("10.1.0.0/16", "ban", ban), "10.1.0.0/16 ban\n10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{writeOp("10.1.0.0/16", "", tables.Details{OnlyTemporary: true}), "10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{writeOp("10.2.0.0/16", "", tables.Details{}), "10.1.2.3 ban\n" + text + "10.1.2.0/24 kept\n"},
			{writeOp("10.0.0.0/8", "", tables.Details{}), "10.1.2.3 ban\n# office\n10.1.0.0/16 OK\n" + block + "# why\n10.1.2.0/24 kept\n"},
		} {
			execute(t, node, step.op)
			for _, table := range []*fsm.Table{currentTable(node), tableOf(restoredCopy(t, node.FSM()))} {
				if got := textOf(table.Listing().All()); got != step.want {
					t.Fatalf("after %+v:\n%s\nwant:\n%s", step.op, got, step.want)
				}
				checkLikeText(t, table, step.want)
			}
		}

		page, err := node.Page("t", nil, nil, 100)
		if err != nil || page[0].Expires.IsZero() || page[len(page)-1].Note != "lab" {
			t.Errorf("the listing lacks the expiry of the ban, or the note that the import should have kept: %+v, %v", page, err)
		}
		for _, op := range []tables.Operation{writeOp("10.0.0.1/8", "OK", ban), writeOp("10.0.0.1", "OK\n0.0.0.0/0 OK", ban)} {
			if _, err := node.Execute(t.Context(), op, tables.ExecuteOptions{}); !errors.Is(err, dict.ErrBadSource) {
				t.Errorf("%+v: %v", op, err)
			}
		}
	})
}

func tableOf(machine *fsm.FSM) *fsm.Table {
	table, _ := machine.State().Table("t")
	return table
}

// checkLikeText compares lookups in a cidr table with those in a compiled text.
func checkLikeText(t *testing.T, table *fsm.Table, text string) {
	t.Helper()
	rules, err := pattern.Compile(dict.TypeCIDR, []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"10.1.2.3", "10.1.2.4", "10.1.9.9", "10.2.0.1", "10.3.0.1", "192.0.2.1", "2001:DB8::1", "::ffff:10.1.2.3", "x"} {
		want, _ := rules.Match([]byte(key), 0)
		got, err := table.Match([]byte(key), 0)
		if err != nil || got.Found != want.Found || !bytes.Equal(got.Value, want.Value) || got.Line != 0 && got.Line != want.Line {
			t.Errorf("%s: got %+v, %v; the text gives %+v", key, got, err, want)
		}
	}
}
