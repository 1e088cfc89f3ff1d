package apply

import (
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

// TestRelay_DropUnfilledCopy ensures that the operator is not told to drop a copy that was never filled, and so has no table.
func TestRelay_DropUnfilledCopy(t *testing.T) {
	t.Parallel()
	relay := &Relay{Host: &observe.Host{}, config: Config{Agent: adopttest.Agent(t)}}
	relay.Host.Agent.Status.Leader = "n1"
	adopttest.Must(t, relay.dropUnusedFallback(t.Context(), "copy", time.Now()))
}
