package cluster

import (
	"context"
	"errors"
	"testing"

	"postraft/cluster/peer"
	"postraft/dict"
)

// TestWrite_States ensures that a caller is told that nothing has happened only if its write is certainly in no log.
func TestWrite_States(t *testing.T) {
	for _, c := range []struct {
		err      error
		repeated bool
		state    writeState
		told     error
	}{
		{nil, false, writeDone, nil},
		{nil, true, writeDone, nil},
		{errNotLeader, false, writeWaiting, ErrNoLeader},
		{errNotLeader, true, writeSent, dict.ErrUnknownOutcome},
		{peer.ErrRefused, false, writeRefused, ErrRefused},
		{peer.ErrRefused, true, writeSent, dict.ErrUnknownOutcome},
		{peer.ErrUnknown, false, writeSent, dict.ErrUnknownOutcome},
		{context.DeadlineExceeded, false, writeSent, dict.ErrUnknownOutcome},
	} {
		o := outcome{state: stateAfter(c.err, c.repeated), cause: c.err}
		if o.state != c.state || errors.Is(o.err(), dict.ErrRetry) == (c.err == nil) {
			t.Errorf("%v, repeated %v: state %d and error %v, want state %d", c.err, c.repeated, o.state, o.err(), c.state)
		}
		for _, told := range []error{ErrNoLeader, ErrRefused, dict.ErrUnknownOutcome} {
			if errors.Is(o.err(), told) != (told == c.told) {
				t.Errorf("%v, repeated %v: the caller gets %q, want only %q", c.err, c.repeated, o.err(), c.told)
			}
		}
	}
}
