package plan

import (
	"testing"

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
