package cluster

import (
	"context"
	"errors"
	"testing"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/writequeue"
	"postraft/cluster/peer"
	"postraft/dict"
)

// TestWrite_States ensures that a caller is told that nothing has happened only if its write is certainly in no log.
func TestWrite_States(t *testing.T) {
	for _, c := range []struct {
		previous  writequeue.State
		err       error
		wantState writequeue.State
		wantErr   error
	}{
		{writequeue.Waiting, nil, writequeue.Done, nil},
		{writequeue.Sent, nil, writequeue.Done, nil},
		{writequeue.Waiting, errNotLeader, writequeue.Waiting, clustererr.ErrNoLeader},
		{writequeue.Sent, errNotLeader, writequeue.Sent, dict.ErrUnknownOutcome},
		{writequeue.Waiting, peer.ErrRefused, writequeue.Refused, clustererr.ErrRefused},
		{writequeue.Sent, peer.ErrRefused, writequeue.Sent, dict.ErrUnknownOutcome},
		{writequeue.Waiting, peer.ErrUnknown, writequeue.Sent, dict.ErrUnknownOutcome},
		{writequeue.Waiting, context.DeadlineExceeded, writequeue.Sent, dict.ErrUnknownOutcome},
	} {
		state := stateAfter(c.previous, c.err)
		err := errorOf(writequeue.Outcome{State: state, Cause: c.err})
		if state != c.wantState || errors.Is(err, dict.ErrRetry) == (c.err == nil) {
			t.Errorf("%v in state %d: state %d and error %v, want state %d", c.err, c.previous, state, err, c.wantState)
		}
		for _, sentinel := range []error{clustererr.ErrNoLeader, clustererr.ErrRefused, dict.ErrUnknownOutcome} {
			if errors.Is(err, sentinel) != (sentinel == c.wantErr) {
				t.Errorf("%v in state %d: the caller gets %q, want only %q", c.err, c.previous, err, c.wantErr)
			}
		}
	}
}

// TestWrite_RefusalText ensures that the error of a refused write does not advise the operator to try again later.
func TestWrite_RefusalText(t *testing.T) {
	err := errorOf(writequeue.Outcome{State: writequeue.Refused, Cause: peer.ErrRefused})
	if got, want := err.Error(), peer.ErrRefused.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
