package adopted

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm"
)

// TestMissingLastTables ensures that the agent creates no other table than a last table, and none in a cluster that awaits its restore.
func TestMissingLastTables(t *testing.T) {
	used := []string{"aliases", "last_relay_recipient", "recipients"}
	for _, test := range []struct {
		existing []string
		want     []string
	}{
		{existing: []string{"recipients"}, want: []string{"last_relay_recipient"}},
		{existing: used},
		{existing: nil},
	} {
		table := func(name string) *fsm.Table {
			if !slices.Contains(test.existing, name) {
				return nil
			}
			return fsm.DraftTable(pairs("a=1"), dict.TypeHash, dict.Settings{})
		}
		if got := missingLastTables(used, table); !slices.Equal(got, test.want) {
			t.Errorf("with the tables %q: got %q, want %q", test.existing, got, test.want)
		}
	}
}
