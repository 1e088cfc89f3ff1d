package plan

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
)

// TestForApply_UnusedName ensures that a mistyped --name is refused, while the command of an earlier migration can be repeated.
func TestForApply_UnusedName(t *testing.T) {
	for table, want := range map[string]string{"hash:/virtual": "", "hash:/typo": "no shareable table has this name"} {
		host := migratedHost(t, "virtual_alias_maps hash:/virtual=t\nmigrated\n", "virtual_alias_maps = proxy:raft:t")
		_, err := ForApply(host, Options{Apply: true, Names: map[string]string{table: "t"}})
		adopttest.WantError(t, table, err, want)
	}
}

// TestNew_NamesByHand ensures that a table gets the same name by hand as with --apply, although only --apply can migrate its namesake.
func TestNew_NamesByHand(t *testing.T) {
	host := adopttest.Host(t, "", "transport_maps = hash:/a/peers", "debug_peer_list = hash:/b/peers")
	adopttest.AddAgent(t, host)
	for _, options := range []Options{{}, {Apply: true}} {
		p, err := New(host, options)
		adopttest.Must(t, err)
		adopttest.WantEqual(t, "the raft table", findTable(p.Tables, "hash:/a/peers").RaftTable, "a_peers")
		adopttest.WantEqual(t, "the namesake is migrated", findTable(p.Tables, "hash:/b/peers").RaftTable != "", options.Apply)
	}
}

// TestShortestUniqueNames_ManyTables ensures that the work for a table does not grow with the number of tables.
func TestShortestUniqueNames_ManyTables(t *testing.T) {
	allocationsFor := func(count int) float64 {
		var tables []dict.Name
		for i := range count {
			tables = append(tables, dict.Name{Type: "hash", Map: fmt.Sprintf("/etc/postfix/customer%d/virtual", i)})
		}
		return testing.AllocsPerRun(1, func() {
			adopttest.WantEqual(t, "the first name", shortestUniqueNames(tables)[tables[0]], "customer0_virtual")
		})
	}
	few := allocationsFor(100)
	many := allocationsFor(400)
	if many > 6*few {
		t.Errorf("%v allocations for 100 tables, and %v for 400", few, many)
	}
}
