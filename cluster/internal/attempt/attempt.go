// Package attempt decides what to tell the caller of a command, such as a removal, after several attempts to have a leader carry
// it out have failed.
//
// Invariant: once an attempt may have had an effect, no later failure proves that the command was not carried out. A leader that
// is paused or slow executes a request after its sender has given up.
package attempt

import (
	"context"
	"errors"
	"fmt"

	"postraft/cluster/peer"
	"postraft/dict"
)

// A History records the attempts of one command. The zero value has none.
type History struct {
	mayHaveEffect bool
	reason        error
}

// Record adds the result of an attempt that was made under ctx.
func (h *History) Record(ctx context.Context, err error) {
	if !errors.Is(err, peer.ErrNotDone) && !errors.Is(err, peer.ErrRefused) {
		h.mayHaveEffect = true
	}
	if err != nil && (h.reason == nil || ctx.Err() == nil) {
		h.reason = err
	}
}

// MayHaveEffect reports whether any attempt has succeeded, or has ended with an unknown outcome.
func (h *History) MayHaveEffect() bool {
	return h.mayHaveEffect
}

// Reason returns the error of the latest failed attempt, or nil if none has failed. An attempt that the end of its context has
// cut short counts only if it is the first to fail, because an earlier error says more.
func (h *History) Reason() error {
	return h.reason
}

// Failure returns the error of a command that has given up: notDone if no attempt can have had an effect, and otherwise
// dict.ErrUnknownOutcome.
func (h *History) Failure(notDone error) error {
	if !h.mayHaveEffect {
		return notDone
	}
	if h.reason == nil {
		return fmt.Errorf("%w: the leader has accepted the request, but this node has not seen the result", dict.ErrUnknownOutcome)
	}
	// The reason is not wrapped, because it must not make a caller believe that nothing has happened.
	return fmt.Errorf("%w: the leader has not confirmed the request: %v", dict.ErrUnknownOutcome, h.reason)
}
