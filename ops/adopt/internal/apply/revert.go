package apply

// This file lists the steps of a revert, which is what "adopt --leave" does. It switches Postfix from raft tables back to its original tables:
//
//	before   virtual_alias_maps = proxy:raft:virtual
//	after    virtual_alias_maps = hash:/etc/postfix/virtual
//
// A revert is the way out of an emergency, so no step may fail because the agent is down, or because the cluster has lost its quorum.
//
// migrate.go has the opposite direction.

import (
	"context"
	"errors"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
)

// PreflightRevert returns an error if Revert would certainly fail, so that the operator learns it before any file is written.
func PreflightRevert(p *plan.Revert, steps *diff.Steps) error {
	if err := p.CheckOriginals(); err != nil {
		return err
	}
	return p.Observed.Agent.CheckWritable(steps.Edits.RemovedSettings)
}

// Revert switches Postfix to the original tables of a plan, which must have been exported and verified. If that fails, it restores the
// configurations of Postfix and the agent.
func (r *Relay) Revert(ctx context.Context, p *plan.Revert, steps *diff.Steps) (*Outcome, error) {
	change := steps.Edits
	obsoleteFallbacks := p.ObsoleteFallbacks()
	obsoleteMirrors := p.ObsoleteMirrors()

	// 1. Switch Postfix, and then remove the agent's settings for it.
	if err := r.checkUnchanged(); err != nil {
		return nil, err
	}
	postfixStages, isRunning, err := r.postfixStages(ctx, r.transitionToOriginals(p, change))
	if err != nil {
		return nil, err
	}
	err = r.runStages(ctx, slices.Concat(
		postfixStages,
		r.removeAllSettingsStages(change, obsoleteMirrors),
	))
	if errors.Is(err, rollout.ErrOldProcesses) {
		// Postfix is switched, but its old sessions still need the agent. So the command must not report success.
		return nil, api.Errorf(api.Retry, "%v", err).
			Advise("new sessions use the original tables, but keep the agent running, and run the command again to finish")
	}
	if err != nil {
		return nil, err
	}
	outcome := r.newOutcome(isRunning)

	// 2. Delete what nothing uses any more. Postfix already works without postraft, so a failure is only a note.
	outcome.addNotes(r.deleteMirrors(ctx, obsoleteMirrors)...)
	outcome.addNotes(deleteRestartStamps(change.ObsoleteRestartStamps)...)
	outcome.noteIfUnverified()
	outcome.addNotes(r.removeFallbacks(ctx, obsoleteFallbacks, p.Tables)...)
	outcome.addNotes(r.databaseLimitNotes(ctx)...)
	r.requestDriftCheck(ctx)
	outcome.addNotes(r.dropOrphanedFallbacks(ctx)...)
	outcome.addNotes(deleteCFCopies(p)...)
	r.retireSources(ctx, p)
	return outcome, nil
}
