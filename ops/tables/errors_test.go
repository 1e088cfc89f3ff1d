package tables

import (
	"errors"
	"fmt"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict"
)

// TestErrors_NameKindOnce ensures that an error which quotes a failed write does not repeat the kind of that failure.
func TestErrors_NameKindOnce(t *testing.T) {
	unconfirmed := &cluster.UnconfirmedWriteError{Cause: errors.New("connection lost")}
	noLeader := fmt.Errorf("%w: connection lost", clustererr.ErrNoLeader)
	const noChange = "no entry had to be changed, but the cluster has not confirmed that "
	tests := []struct {
		err       error
		want      string
		isUnknown bool
	}{
		{unfinishedError("half done", unconfirmed), "the outcome is unknown: half done: connection lost", true},
		{unfinishedError("half done", noLeader), "the outcome is unknown: half done: no leader: try again later: connection lost", true},
		{noChangeUnconfirmedError{cause: noLeader}, noChange + "(no leader: try again later: connection lost)", false},
		{noChangeUnconfirmedError{cause: unconfirmed}, noChange + "(the outcome is unknown: connection lost): try again later", false},
	}
	for _, test := range tests {
		if got := test.err.Error(); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
		isRetry := errors.Is(test.err, dict.ErrRetry) && !errors.Is(test.err, clustererr.ErrNoLeader)
		if !isRetry || errors.Is(test.err, dict.ErrUnknownOutcome) != test.isUnknown {
			t.Errorf("%q is of the wrong kind", test.err)
		}
	}
}
