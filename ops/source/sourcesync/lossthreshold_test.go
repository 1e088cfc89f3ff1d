package sourcesync

import (
	"testing"

	"postraft/ops/tables"
)

// TestLossTracker_Threshold ensures that a sync is a loss if it removes more than a tenth of the entries that the table had.
func TestLossTracker_Threshold(t *testing.T) {
	tests := []struct {
		result tables.ImportResult
		want   bool
	}{
		{result: tables.ImportResult{Added: 100}},
		{result: tables.ImportResult{Removed: 10, Unchanged: 90}},
		{result: tables.ImportResult{Removed: 10, Changed: 90}},
		{result: tables.ImportResult{Removed: 10, Unchanged: 89}, want: true},
		{result: tables.ImportResult{Removed: 10, Unchanged: 89, Added: 100}, want: true},
	}
	for _, test := range tests {
		tracker := &lossTracker{}
		tracker.record(test.result)
		if got := len(tracker.faults("n1")) > 0; got != test.want {
			t.Errorf("%+v: got %v", test.result, got)
		}
	}
}
