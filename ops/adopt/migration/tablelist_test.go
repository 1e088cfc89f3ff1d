package migration

import (
	"fmt"
	"strings"
	"testing"

	"postraft/ops/postfix/cfedit"
)

// TestCompareReplacements_ManyTables ensures that the two reverted tables among many are found, and that four times as many tables do
// not cost much more than four times as many allocations.
func TestCompareReplacements_ManyTables(t *testing.T) {
	allocationsWith := func(count int) float64 {
		record := &Record{}
		tables := []string{"lmdb:/etc/postfix/t0", "hash:/etc/postfix/t1"}
		for i := range count {
			name := fmt.Sprint("t", i)
			record.AddReplacement(Replacement{Parameter: "virtual_alias_maps", Original: "hash:/etc/postfix/" + name, RaftTable: name})
			if i > 0 {
				tables = append(tables, "proxy:raft:"+name)
			}
		}
		value := strings.Join(tables, " ")
		live := Live{Parameter: func(string) string { return value }, Master: cfedit.ParseMaster(nil)}

		got := compareReplacements(record, live)
		if len(got) != 2 || got[0].Table != "t0" || got[0].NeedsMerge || got[1].Table != "t1" || !got[1].NeedsMerge {
			t.Errorf("with %d tables, the differences are %+v", count, got)
		}
		return testing.AllocsPerRun(1, func() { compareReplacements(record, live) })
	}
	few := allocationsWith(50)
	many := allocationsWith(200)
	if many > 6*few {
		t.Errorf("50 tables take %.0f allocations, and 200 take %.0f", few, many)
	}
}
