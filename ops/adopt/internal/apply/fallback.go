package apply

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// This file has the steps of a migration that concern fallback copies. In their order, they are:
//
//  1. verifyFallbacks finds the copies that the agent cannot fill, before Postfix is changed for them.
//  2. verifyNewlyProxied tests the tables that get the prefix "proxy:". A failure there would stop mail, so it is an error.
//  3. awaitFallbacks waits until the agent has filled the copies. Postfix does not depend on a copy while its server works, so this
//     step only returns notes for the operator.

const (
	// firstSyncTimeout limits the wait for the agent's first sync of all copies.
	firstSyncTimeout = time.Minute

	// fillTimeout limits the wait for the agent to fill the copies.
	fillTimeout = 5 * time.Minute

	// progressInterval is the pause between two questions about a copy.
	progressInterval = 200 * time.Millisecond
)

// An UnfillableError says that the agent cannot fill the copies of some tables whose server answers Postfix, for example because of peer
// authentication, or for lack of memory. Migrate has then restored the configuration, and can be repeated without those copies.
type UnfillableError struct {
	Causes map[*plan.Table]error
}

func (e *UnfillableError) Error() string {
	return fmt.Sprintf("the agent cannot fill %d fallback copies", len(e.Causes))
}

// verifyFallbacks waits for the first sync of each copy whose server answers Postfix. It returns an UnfillableError if some fail, or if
// the agent of this host could not use them.
func (r *Relay) verifyFallbacks(ctx context.Context, p *plan.Plan) error {
	if p.Options.Repair {
		return nil // A repair sets up no copy, and must not remove one for a failure that may pass.
	}
	ctx, cancel := context.WithTimeout(ctx, firstSyncTimeout)
	defer cancel()
	causes := map[*plan.Table]error{}
	for _, t := range p.Tables {
		if t.Fallback == nil || !t.ServerAnswers {
			continue
		}
		if err := r.verifyCFCopy(ctx, t.Fallback.RaftTable); err != nil && ctx.Err() == nil {
			causes[t] = err
			continue
		}
		hasSynced := func() bool { return r.isFilled(ctx, t) || !r.sourceState(ctx, t).Read.IsZero() }
		// A sync that is merely slow may still succeed.
		if err := r.awaitReader(ctx, t, hasSynced); err != nil && ctx.Err() == nil {
			causes[t] = err
		}
	}
	if len(causes) > 0 {
		return &UnfillableError{Causes: causes}
	}
	return nil
}

// verifyNewlyProxied fails if a table whose server has answered before the migration does not answer through proxymap(8). A lookup may
// succeed only because the copy has answered it, so the agent's status is checked too.
func (r *Relay) verifyNewlyProxied(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		if !t.ServerAnswers || !p.GainsPrefix(t) || p.HasRecordedPrefix(t) {
			continue
		}
		name := t.Name.String()
		start := time.Now()
		_, err := load.AskPostmap(ctx, r.postfix, "proxy:"+name, []string{"postraft@example.invalid"})
		if err != nil || r.hasFailedSince(ctx, name, start) {
			return fmt.Errorf("proxymap(8) cannot use %s; correct the error that the mail log shows, and repeat the command; "+
				"--except is the last resort, because mail that needs the table is then deferred whenever its server is down", name)
		}
	}
	return nil
}

// hasFailedSince reports whether the agent has found the server of a table failing after some time.
func (r *Relay) hasFailedSince(ctx context.Context, table string, start time.Time) bool {
	status, err := r.config.Agent.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Fallbacks, func(state api.FallbackState) bool {
		return state.Table == table && state.FailingSince.After(start)
	})
}

// awaitFallbacks returns when the copies of some tables can answer, or cannot be filled now. It returns notes about the latter.
func (r *Relay) awaitFallbacks(ctx context.Context, planned []*plan.Table) (notes []string) {
	ctx, cancel := context.WithTimeoutCause(ctx, fillTimeout, fmt.Errorf("it was not filled within %v", fillTimeout))
	defer cancel()
	isAnnounced := false
	for _, t := range planned {
		if t.Fallback == nil || r.isFilled(ctx, t) {
			continue
		}
		if !isAnnounced {
			r.config.OnStage("wait for the fallback copies")
			isAnnounced = true
		}
		if err := r.awaitReader(ctx, t, func() bool { return r.isFilled(ctx, t) }); err != nil {
			notes = append(notes, fmt.Sprintf("the fallback copy of %s cannot answer yet: %s; the agent keeps trying, "+
				"and postraft status shows its state", t.Name, api.Classify(err).Text))
		}
	}
	return notes
}

// awaitReader waits until isDone returns true, or returns the error of the agent that reads the server for a table's copy. It leaves the
// syncs to that agent, because a second series would void the results of the first.
func (r *Relay) awaitReader(ctx context.Context, t *plan.Table, isDone func() bool) error {
	for !isDone() {
		// A failure may be older than the settings that this run has written, so the reader gets one more attempt.
		if r.sourceState(ctx, t).Error != "" {
			_, err := r.config.Agent.SyncSource(ctx, t.Fallback.RaftTable, tables.ImportOptions{}, func(int64) {})
			if err != nil && r.sourceState(ctx, t).Error != "" {
				return err
			}
		}
		if !wait.Sleep(ctx, progressInterval) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// databaseLimitNotes returns a note for each database account whose limits are too low for the agent beside Postfix.
func (r *Relay) databaseLimitNotes(ctx context.Context) (notes []string) {
	states, _ := r.config.Agent.SourceStates(ctx) // The status has the same warning.
	for _, state := range states {
		note := "a database account has too low a limit: " + state.AccountAdvice
		if state.AccountAdvice != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}

// sourceState returns the state of the syncs that fill a table's copy. It is zero if that is not known.
func (r *Relay) sourceState(ctx context.Context, t *plan.Table) api.SourceState {
	states, _ := r.config.Agent.SourceStates(ctx)
	for _, state := range states {
		if state.Table == t.Fallback.RaftTable {
			return state
		}
	}
	return api.SourceState{}
}

func (r *Relay) isFilled(ctx context.Context, t *plan.Table) bool {
	status, err := r.config.Agent.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Fallbacks, func(state api.FallbackState) bool {
		return state.Copy == t.Fallback.RaftTable && state.Ready
	})
}
