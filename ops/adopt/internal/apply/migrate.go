package apply

// This file lists the steps of a migration, which switches Postfix from its own tables to raft tables:
//
//	before   virtual_alias_maps = hash:/etc/postfix/virtual
//	after    virtual_alias_maps = proxy:raft:virtual
//
// A repair takes the same steps. Their core is a list of stages, each of which replaces some files, reloads a daemon and verifies the result.
// Two kinds of copies of a table occur: a mirror is a local file that the agent keeps equal to a raft table, and a fallback copy is a raft
// table that answers while an SQL or LDAP server is down. revert.go has the opposite direction.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
)

// PreflightMigration returns an error if Migrate would certainly fail, so that the operator learns it before anything is imported.
func PreflightMigration(p *plan.Plan, steps *diff.Steps) error {
	host := p.Observed
	change := diff.ChangeOf(steps)
	program := host.Settings.FrontEndProgram()
	if len(change.Connect) > 0 && !host.Settings.HasDaemon(program) {
		return api.Errorf(api.Config, "the front end %s is missing", host.Settings.DaemonPath(program)).
			Advise("nothing was changed; install it with the package or make install")
	}
	if host.Agent.Err != nil {
		return nil // This is a preview, which knows no raft tables.
	}
	if err := p.CheckTablesExist(); err != nil {
		return err
	}
	return host.Agent.CheckWritable(change.AddedSettings)
}

// Migrate switches Postfix to the raft tables of a plan, which must have been imported and verified. If that fails, it restores the
// configurations of Postfix and the agent. After an UnfillableError, the caller can repeat it without the fallback copies that have failed.
//
// If an edit of an original file is refused, Migrate still repairs the configuration, and then returns that error.
func (r *Relay) Migrate(ctx context.Context, p *plan.Plan, steps *diff.Steps) (*Outcome, error) {
	change := diff.ChangeOf(steps)
	obsoleteFallbacks := p.ObsoleteFallbacks()
	obsoleteMirrors := p.ObsoleteMirrors()

	// 1. Copy the edits of original files to their raft tables. Mail may depend on them once Postfix is switched.
	carryOverErr := r.carryOverEdits(ctx, steps)

	// 2. Provide the files and the permissions that the agent needs for its new settings.
	newFiles, err := importer.WriteFallbackFiles(p, r.Host.Agent.RunDir)
	if err != nil {
		return nil, r.abandonMigration(ctx, p, newFiles, err)
	}
	accessNotes, err := r.prepareAgentFiles(ctx, p, change.Watches)
	if err != nil {
		return nil, r.abandonMigration(ctx, p, newFiles, err)
	}

	// 3. Configure the agent, switch Postfix, and remove the mirrors that Postfix has stopped reading from the agent's settings.
	postfixStages, isRunning, err := r.postfixStages(ctx, r.switchToRaftTables(p, change))
	if err != nil {
		return nil, r.abandonMigration(ctx, p, newFiles, err)
	}
	if err := r.addDeliveryCheck(ctx, postfixStages); err != nil {
		return nil, r.abandonMigration(ctx, p, newFiles, err)
	}
	err = r.runStages(ctx, slices.Concat(
		r.configureAgentStages(p, change),
		postfixStages,
		r.removeMirrorsStages(change, obsoleteMirrors),
	))
	hasOldSessions := errors.Is(err, rollout.ErrBusy) // They keep the previous tables, which still work.
	if err != nil && !hasOldSessions {
		return nil, r.abandonMigration(ctx, p, newFiles, err)
	}
	outcome := r.newOutcome(isRunning)
	outcome.Changed = outcome.Changed || len(accessNotes) > 0 || len(steps.FileEdits) > 0
	outcome.addNotes(accessNotes...)

	// 4. Delete what nothing uses any more, and wait for the new fallback copies. Postfix already works, so a failure is only a note.
	if hasOldSessions {
		outcome.addNotes(fmt.Sprintf("%v; their tables remain approved until you run this command again", err))
	} else {
		outcome.addNotes(r.deleteMirrors(ctx, obsoleteMirrors)...)
	}
	outcome.noteIfUnverified()
	outcome.addNotes(r.removeFallbacks(ctx, obsoleteFallbacks, p.Tables)...)
	outcome.addNotes(r.awaitFallbacks(ctx, p.Tables)...)
	outcome.addNotes(r.accountNotes(ctx)...)
	r.askForCheck(ctx)
	outcome.addNotes(r.dropOrphanedFallbacks(ctx)...)
	if carryOverErr != nil {
		return nil, carryOverErr
	}
	outcome.addNotes(deleteSupersededDatabases(p.SupersededDatabases())...)

	// 5. Find out what keeps working during an outage.
	outcome.Dependencies = r.awaitDependencies(ctx)
	return outcome, nil
}

// carryOverEdits copies to the cluster what somebody has changed in a file such as /etc/postfix/virtual since an earlier migration.
func (r *Relay) carryOverEdits(ctx context.Context, steps *diff.Steps) error {
	edits := diff.CarryOverOf(steps)
	if edits == nil {
		return nil
	}
	return edits.Commit(ctx, r.config.OnStage)
}

// prepareAgentFiles lets the agent write the mirrors of a plan, and read its copies of .cf files and the files that it is to watch. It
// returns a note for each watched file that has needed an additional right.
func (r *Relay) prepareAgentFiles(ctx context.Context, p *plan.Plan, watched []api.AdoptedFile) (notes []string, err error) {
	if err := r.checkUnchanged(); err != nil {
		return nil, err
	}
	if err := r.prepareMirrorDir(ctx, p); err != nil {
		return nil, api.Errorf(api.Config, "prepare the directory for mirrors: %v", err).Advise("choose another one with --mirror-dir")
	}
	if err := r.keepMirrorsPrivate(p); err != nil {
		return nil, api.Errorf(api.Config, "keep a mirror private: %v", err).
			Advise("the configuration was not changed; choose a directory that supports ACLs with --mirror-dir")
	}
	notes, err = r.openWatchedFiles(ctx, watched)
	if err != nil {
		return nil, err
	}
	if err := r.grantCFCopyDirs(ctx, p); err != nil {
		return nil, err
	}
	if err := r.buildStampsOfNewType(ctx, p); err != nil {
		return nil, err
	}
	importer.RecordWatchedFiles(ctx, p, r.config.Agent)
	return notes, nil
}

// abandonMigration removes what a failed run has created for its fallback copies, and returns the error for the caller of Migrate. newFiles
// are the agent's files for those copies, which contain passwords.
func (r *Relay) abandonMigration(ctx context.Context, p *plan.Plan, newFiles []string, cause error) error {
	err := cause
	for _, path := range newFiles {
		err = errors.Join(err, os.Remove(path))
	}
	failure, isFromStage := errors.AsType[*rollout.StageError](cause)
	if !isFromStage {
		return err
	}
	unfillable, isUnfillable := errors.AsType[*UnfillableError](failure.Cause)
	if !isUnfillable {
		return err
	}
	r.forgetUnfillable(ctx, p.Record, unfillable)
	return unfillable
}
