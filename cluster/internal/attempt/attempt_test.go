package attempt_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"postraft/cluster/internal/attempt"
	"postraft/cluster/peer"
	"postraft/dict"
)

// TestHistory_Failure ensures that a caller is told that nothing has happened only if no attempt can have had an effect.
func TestHistory_Failure(t *testing.T) {
	notDone := errors.New("nothing has happened")
	for name, c := range map[string]struct {
		results []error
		want    error
	}{
		"no attempt":                    {nil, notDone},
		"no leader, then refused":       {[]error{peer.ErrNotDone, peer.ErrRefused}, notDone},
		"a lost answer, then refused":   {[]error{peer.ErrUnknown, peer.ErrRefused}, dict.ErrUnknownOutcome},
		"accepted, and no result since": {[]error{nil}, dict.ErrUnknownOutcome},
	} {
		var history attempt.History
		for _, err := range c.results {
			history.Record(t.Context(), err)
		}
		if err := history.Failure(notDone); !errors.Is(err, c.want) || errors.Is(err, peer.ErrRefused) {
			t.Errorf("%s: %v, want only %v", name, err, c.want)
		}
	}
}

// TestHistory_Reason ensures that the end of the context does not hide why the earlier attempts have failed.
func TestHistory_Reason(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var history attempt.History
	history.Record(ctx, peer.ErrNotDone)
	history.Record(ctx, peer.ErrRefused)
	cancel()
	history.Record(ctx, ctx.Err())
	if got := history.Reason(); !errors.Is(got, peer.ErrRefused) {
		t.Errorf("reason %v, want %v", got, peer.ErrRefused)
	}
}

// TestHistory_UnknownThenNotDone ensures that the message for an unknown outcome does not also deny that the command was executed.
func TestHistory_UnknownThenNotDone(t *testing.T) {
	var history attempt.History
	history.Record(t.Context(), peer.ErrUnknown)
	history.Record(t.Context(), fmt.Errorf("%w: no leader is known", peer.ErrNotDone))
	message := history.Failure(peer.ErrNotDone).Error()
	if !strings.Contains(message, "unknown") || !strings.Contains(message, "no leader") || strings.Contains(message, "not executed") {
		t.Errorf("the message is %q", message)
	}
}
