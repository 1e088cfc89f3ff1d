package sourcesync

import (
	"testing"
	"time"
)

// TestTrackedSource_SlowReads ensures that only several slow reads in a row lengthen the interval, also just after a start.
func TestTrackedSource_SlowReads(t *testing.T) {
	source := &trackedSource{table: Table{IsAdaptive: true, Every: time.Minute}}
	for i, want := range []time.Duration{2 * time.Second, 2 * time.Second, 40 * time.Second} {
		source.recordRead(4 * time.Second)
		if got := source.usualInterval(); got != want {
			t.Errorf("after %d slow reads: %v, want %v", i+1, got, want)
		}
	}
	source.recordRead(time.Millisecond)
	if got := source.usualInterval(); got != 2*time.Second {
		t.Errorf("after a quick read: %v, want 2s", got)
	}
}
