package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"

	"postraft/cluster/clustererr"
)

// TestNoLeaderError ensures that the error matches its cause, and says each thing once whatever that cause is.
func TestNoLeaderError(t *testing.T) {
	for _, cause := range []error{context.DeadlineExceeded, ErrClosed, clustererr.ErrNoLeader, noLeaderError(ErrClosed)} {
		err := noLeaderError(cause)
		if !errors.Is(err, clustererr.ErrNoLeader) || !errors.Is(err, cause) {
			t.Errorf("%q does not match ErrNoLeader and %q", err, cause)
		}
		if strings.Count(err.Error(), "no leader") != 1 || strings.Count(err.Error(), "try again later") != 1 {
			t.Errorf("the text is %q", err)
		}
	}
}
