package apply

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// This file carries out a migration or its revert, and turns the result into an outcome for the operator. The work is a series of stages,
// each of which replaces some files, reloads a daemon, and verifies the result:
//
//  1. The agent gets what Postfix is going to need (agent.go).
//  2. Postfix is switched (postfix.go).
//  3. The agent loses what Postfix no longer needs (agent.go).
//
// If a stage fails, all are undone. Whatever happens, the record of the migration on disk afterwards agrees with the configuration, so that
// the agent raises no false alarm.

// An Outcome is the result of Relay.Apply.
type Outcome struct {
	Changed  bool     `json:"changed"`  // a configuration file was replaced, or an edit was carried over
	Verified bool     `json:"verified"` // Postfix is running, and has answered as expected
	Backups  []string `json:"backups"`  // files with the previous configuration

	// Dependencies say what keeps working without the quorum, the agent and each database. A revert has none.
	Dependencies []api.Dependency `json:"dependencies,omitempty"`

	Notes   []string `json:"-"` // the operator should act on these
	Remarks []string `json:"-"` // these describe limits that most sites have

	// GapCommands make a relay with watched files defer unknown recipients during an outage. They are left to the operator.
	GapCommands []string `json:"gap_commands,omitempty"`
}

// Apply changes and reloads the configurations, for a plan whose tables have been copied and verified. If it fails, it restores them.
//
// It first carries over the edits of original files, on which mail may depend. If one of those is refused, it still repairs the
// configuration, and then returns that error.
func (r *Relay) Apply(ctx context.Context, p *plan.Plan, steps *diff.Steps) (*Outcome, error) {
	var carryErr error
	if edits := diff.CarryOverOf(steps); edits != nil {
		carryErr = edits.Commit(ctx, r.config.OnStage)
	}
	obsolete := p.ObsoleteFallbacks()
	r.unfillable = nil
	outcome, err := r.reconfigureWithFiles(ctx, p, diff.ChangeOf(steps))
	if r.unfillable != nil {
		r.forgetUnfillable(ctx, p)
		return nil, r.unfillable
	}
	if err != nil {
		return nil, err
	}
	outcome.Notes = slices.Concat(outcome.Notes, r.removeFallbacks(ctx, p, obsolete), r.awaitFallbacks(ctx, p), r.accountNotes(ctx))
	r.askForCheck(ctx)
	outcome.Notes = append(outcome.Notes, r.dropOrphanedFallbacks(ctx)...)
	if carryErr != nil {
		return nil, carryErr
	}
	outcome.Changed = outcome.Changed || len(steps.FileEdits) > 0
	if revert := p.Revert; revert != nil {
		outcome.Notes = append(outcome.Notes, r.cleanUp(ctx, revert)...)
	} else {
		outcome.Notes = append(outcome.Notes, deleteSupersededDatabases(p)...)
		outcome.Dependencies = r.awaitDependencies(ctx, p)
	}
	return outcome, nil
}

// rehearsalTimeout limits the wait for the agent's rehearsal of an outage.
const rehearsalTimeout = time.Minute

// awaitDependencies returns what keeps working on the relay, once the agent has rehearsed the outage of each database. After the timeout,
// the result says that a rehearsal is pending.
func (r *Relay) awaitDependencies(ctx context.Context, p *plan.Plan) []api.Dependency {
	var dependencies []api.Dependency
	rollout.Retry(ctx, rehearsalTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return nil // The migration has succeeded all the same.
		}
		dependencies = slices.DeleteFunc(status.Dependencies, func(d api.Dependency) bool { return d.Instance != p.Settings.Dir() })
		if slices.ContainsFunc(dependencies, func(d api.Dependency) bool { return d.Rehearsal != nil && d.Rehearsal.Pending }) {
			return errors.New("a rehearsal is pending")
		}
		return nil
	})
	return dependencies
}

// reconfigureWithFiles first writes the files of the fallback copies, because the agent reads them with its new settings.
func (r *Relay) reconfigureWithFiles(ctx context.Context, p *plan.Plan, c *diff.Change) (outcome *Outcome, err error) {
	created, err := importer.WriteFallbackFiles(p, r.Host.Agent.RunDir)
	if err == nil {
		outcome, err = r.reconfigure(ctx, p, c)
	}
	if err != nil {
		for _, path := range created {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return outcome, err
}

// reconfigure runs the stages of Apply.
func (r *Relay) reconfigure(ctx context.Context, p *plan.Plan, c *diff.Change) (*Outcome, error) {
	if err := r.disk.CheckUnchanged(); err != nil {
		return nil, api.Errorf(api.Retry, "%v", err).Advise("the configuration was not changed; run the command again")
	}
	if err := r.prepareMirrorDir(ctx, p); err != nil {
		return nil, api.Errorf(api.Config, "prepare the directory for mirrors: %v", err).Advise("choose another one with --mirror-dir")
	}
	if err := r.keepMirrorsPrivate(p); err != nil {
		return nil, api.Errorf(api.Config, "keep a mirror private: %v", err).
			Advise("the configuration was not changed; choose a directory that supports ACLs with --mirror-dir")
	}
	accessNotes, err := r.openWatchedFiles(ctx, c.Watches)
	if err != nil {
		return nil, err
	}
	if err := r.grantDuplicateDirs(ctx, p); err != nil {
		return nil, err
	}
	if err := r.buildRetypedStamps(ctx, p); err != nil {
		return nil, err
	}
	importer.RecordWatchedFiles(ctx, p, r.config.Agent)
	postfixStages, isRunning, err := r.postfixStages(ctx, p, c)
	if err != nil {
		return nil, err
	}

	if !p.IsRevert() { // A revert restores the site's own settings, and must work without the agent.
		if err := r.addDeliveryCheck(ctx, postfixStages); err != nil {
			return nil, err
		}
	}

	stages := slices.Concat(r.stagesBeforePostfix(p, c), postfixStages, r.stagesAfterPostfix(p, c))
	err = rollout.Run(ctx, r.disk, stages, r.config.OnStage)
	outcome := &Outcome{
		Changed:  r.disk.IsChanged() || len(accessNotes) > 0,
		Verified: isRunning,
		Notes:    accessNotes,
		Backups:  append([]string{}, r.disk.Backups()...), // JSON shows this as [] instead of null.
	}
	// ErrBusy means that Postfix is switched, but that old sessions still use the previous tables. After a migration that is harmless.
	// After its revert those sessions still need the agent, so the command must not report success.
	switch {
	case errors.Is(err, rollout.ErrBusy) && p.IsRevert():
		return nil, api.Errorf(api.Retry, "%v", err).
			Advise("new sessions use the original tables, but keep the agent running, and run the command again to finish")
	case errors.Is(err, rollout.ErrBusy):
		outcome.Notes = append(outcome.Notes, fmt.Sprintf("%v; their tables remain approved until you run this command again", err))
	case err != nil:
		if recordErr := r.recordRollback(ctx); recordErr != nil {
			return nil, errors.Join(err, recordErr)
		}
		return nil, err
	default:
		outcome.Notes = append(outcome.Notes, r.deleteMirrors(ctx, p)...)
	}
	if !isRunning {
		outcome.Notes = append(outcome.Notes, "Postfix is not running; to verify its lookups, start it and run this command again")
	}
	return outcome, nil
}

// askForCheck makes a running agent compare the relay with its record now.
func (r *Relay) askForCheck(ctx context.Context) {
	if r.Host.Agent.Err == nil {
		importer.AskForCheck(ctx, r.config.Agent)
	}
}

// recordRollback completes the rollback of a first migration, which has deleted the record again. If the agent has seen that record in the
// meantime, it would report it as lost. A record which says that the relay is not migrated prevents that.
func (r *Relay) recordRollback(ctx context.Context) error {
	path := r.Host.RecordPath()
	if _, err := os.Stat(path); err == nil || r.Host.HasLostRecord {
		return nil
	}
	// The agent may be reading the deleted record right now. After a check of its own, it has finished that and saved what it saw.
	r.askForCheck(context.WithoutCancel(ctx))
	if !r.Host.AgentHasSeenMigration() {
		return nil
	}
	record := adopted.Record{State: adopted.Left}
	if err := r.disk.Write(rollout.Files{path: record.Bytes()}); err != nil {
		return fmt.Errorf("record the rollback: %w", err)
	}
	return nil
}
