package devcluster

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// TestWaitFor_KeepsReason ensures that the error says why a node is not ready, even if the time runs out during a check.
func TestWaitFor_KeepsReason(t *testing.T) {
	const reason = "no leader yet"
	ctx, endWait := context.WithCancel(t.Context())
	defer endWait()
	checks := 0
	check := func(ctx context.Context) error {
		checks++
		if checks == 1 {
			return errors.New(reason)
		}
		endWait()
		return ctx.Err()
	}

	err := new(Cluster).waitFor(ctx, &Node{Name: "n3"}, check)
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got the error %v, want one with %q", err, reason)
	}
}
