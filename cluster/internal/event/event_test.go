package event_test

import (
	"testing"

	"postraft/cluster/internal/event"
)

// TestCounters_Counts ensures that events are counted separately, and that a metric exists before its first event.
func TestCounters_Counts(t *testing.T) {
	counters := event.NewCounters()
	counters.Add(event.Election)
	counters.Add(event.Election)
	counts := counters.Counts()
	if got := counts[event.Election]; got != 2 {
		t.Errorf("%d elections, want 2", got)
	}
	if got, listed := counts[event.Healed]; got != 0 || !listed {
		t.Errorf("an event that has not happened: count %d, listed %v", got, listed)
	}
}
