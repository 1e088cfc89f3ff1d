package cluster

import (
	"context"
	"errors"
	"fmt"

	"postraft/cluster/peer"
	"postraft/dict"
)

// attempts records the attempts to have a leader carry out one command, such as a removal.
//
// Invariant: once an attempt may have had an effect, no later failure proves that the command was not carried out. A leader that
// is paused or slow executes a request after its sender has given up.
type attempts struct {
	mayHaveEffect bool
	reason        error // why the latest attempt failed that was not merely cut short
}

// askLeader makes one attempt, unless ctx has ended.
func (a *attempts) askLeader(ctx context.Context, p *peers, kind byte, payload []byte) error {
	if ctx.Err() != nil {
		a.record(ctx, fmt.Errorf("%w: %w", peer.ErrNotDone, context.Cause(ctx)))
		return a.reason
	}
	_, err := p.askLeader(ctx, kind, payload)
	a.record(ctx, err)
	return err
}

// record takes the result of an attempt.
func (a *attempts) record(ctx context.Context, err error) {
	if !errors.Is(err, peer.ErrNotDone) && !errors.Is(err, peer.ErrRefused) {
		a.mayHaveEffect = true
	}
	if err != nil && (a.reason == nil || ctx.Err() == nil) {
		a.reason = err
	}
}

// failure returns the error of a command that has given up. It is notDone only if no attempt can have had an effect.
func (a *attempts) failure(notDone error) error {
	if !a.mayHaveEffect {
		return notDone
	}
	if a.reason == nil {
		return fmt.Errorf("%w: the leader has accepted the request, but this node has not seen the result", dict.ErrUnknownOutcome)
	}
	// The reason is not wrapped, because it must not make a caller believe that nothing has happened.
	return fmt.Errorf("%w: the leader has not confirmed the request: %v", dict.ErrUnknownOutcome, a.reason)
}
