package snapshotcmd

import (
	"testing"

	"postraft/ops/tables"
)

// TestLosesData ensures that a restore needs confirmation for every way in which it can take away what a table has now.
func TestLosesData(t *testing.T) {
	for table, want := range map[tables.RestoredTable]bool{
		{}:                        false,
		{Added: 1}:                false,
		{Added: 1, Created: true}: false,
		{Changed: 1}:              true,
		{Removed: 1}:              true,
		{Added: 2, Removed: 1}:    true,
		{Dropped: true}:           true,
	} {
		if got := losesData(table); got != want {
			t.Errorf("%+v: got %t, want %t", table, got, want)
		}
	}
}
