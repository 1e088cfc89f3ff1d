package apply

// This file changes main.cf and master.cf, for a migration to raft tables or for its revert.
//
// A Postfix process keeps the configuration with which it has started, and an SMTP session can last minutes. So a running Postfix is
// changed in stages, and the files of each stage also work for the processes of the one before. Each stage ends with "postfix reload".
// The front end is the program that replaces proxymap(8) and serves the raft tables.
//
//	stage     runs if                                    and then
//	add       master.cf lacks a service                  adds it, such as proxymap-local
//	prepare   anything changes                           tests the new tables; a migration starts the front end for that
//	switch    old processes could lose a table           replaces the tables, and waits for those processes to exit
//	release   a revert ends a front end that works       replaces the front end by proxymap(8)
//	finish    always                                     makes all remaining edits, and verifies the lookups
//
// If a stage fails, package rollout undoes them in reverse order.

import (
	"context"
	"fmt"
	"slices"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
)

// A transition has the edits and the tests of a migration (transitionToRaftTables) or of a revert (transitionToOriginals).
//
// Each list of edits is applied to the files as they were before the first stage.
type transition struct {
	change *diff.Change // has all edits, which are in effect after the stage "finish"

	prepareEdits []diff.Edit // are in effect in the stage "prepare"
	switchEdits  []diff.Edit // are in effect in the stage "switch"
	releaseEdits []diff.Edit // are added to switchEdits in the stage "release"

	// approvals are extra entries for proxy_read_maps and proxy_write_maps, which all stages but "finish" have; see approvals.go.
	approvals observe.Approvals

	// needsDrain is true if old processes depend on the approvals or on the front end, so that they must exit before "finish".
	needsDrain bool

	// replacesBrokenFrontEnd is true if no table can be tested until "switch" has replaced the front end; see broken.go.
	replacesBrokenFrontEnd bool

	testNewTables func(ctx context.Context) error // runs before Postfix uses the new tables
	verifyLookups func(ctx context.Context) error // runs in the final configuration

	// recoverFromTest may return other stages to continue with if testNewTables fails. It may be nil.
	recoverFromTest func(ctx context.Context, cause error) ([]rollout.Stage, error)
}

// needsPreparation reports whether there is a change that can be tested before Postfix depends on it.
func (t transition) needsPreparation() bool {
	return len(t.change.AllEdits()) > 0 && !t.replacesBrokenFrontEnd
}

// postfixStages returns the stages that change main.cf and master.cf, and reports whether Postfix is running. A stopped Postfix has no
// old processes, and gets its final files in a single stage.
func (r *Relay) postfixStages(ctx context.Context, t transition) (stages []rollout.Stage, isRunning bool, err error) {
	isRunning, err = r.master.IsRunning(ctx)
	if err != nil {
		return nil, false, fmt.Errorf("ask whether Postfix is running: %w", err)
	}
	if isRunning {
		stages, err = r.stagesWhileRunning(ctx, t)
		return stages, true, err
	}
	files, err := r.finalFiles(ctx, t.change)
	if err != nil {
		return nil, false, err
	}
	return []rollout.Stage{{Name: "configure Postfix", Files: files}}, false, nil
}

// stagesWhileRunning returns the stages that a transition needs, in the order of the table above.
func (r *Relay) stagesWhileRunning(ctx context.Context, t transition) ([]rollout.Stage, error) {
	var constructors []func(context.Context, transition) (rollout.Stage, error)
	if t.needsPreparation() {
		if len(t.change.ServiceAdditions(r.Host.Settings)) > 0 {
			constructors = append(constructors, r.newAddStage)
		}
		constructors = append(constructors, r.newPrepareStage)
	}
	if t.needsDrain {
		constructors = append(constructors, r.newSwitchStage)
	}
	if len(t.releaseEdits) > 0 {
		constructors = append(constructors, r.newReleaseStage)
	}
	constructors = append(constructors, r.newFinishStage)

	var stages []rollout.Stage
	for _, newStage := range constructors {
		stage, err := newStage(ctx, t)
		if err != nil {
			return nil, err
		}
		stages = append(stages, stage)
	}
	return stages, nil
}

// newAddStage adds the services to which the front end forwards other tables, such as proxymap-local. This is a stage of its own so that
// a rollback removes them only after the front end has exited; see newReleaseStage.
func (r *Relay) newAddStage(ctx context.Context, t transition) (rollout.Stage, error) {
	return r.newInterimStage(ctx, t, "add services to master.cf", t.change.ServiceAdditions(r.Host.Settings))
}

// newPrepareStage tests the new tables while mail still uses the old ones.
func (r *Relay) newPrepareStage(ctx context.Context, t transition) (rollout.Stage, error) {
	stage, err := r.newInterimStage(ctx, t, "prepare Postfix, and test the new tables", t.prepareEdits)
	if err != nil {
		return rollout.Stage{}, err
	}
	stage.Verify = t.testNewTables
	stage.Recover = t.recoverFromTest
	return stage, nil
}

// newSwitchStage gives new processes the new tables, and waits for the old processes to exit.
func (r *Relay) newSwitchStage(ctx context.Context, t transition) (rollout.Stage, error) {
	stage, err := r.newInterimStage(ctx, t, "switch Postfix, and wait for its current sessions", t.switchEdits)
	if err != nil {
		return rollout.Stage{}, err
	}
	r.addRecord(stage.Files, t.change.Record)
	stage.Drain = r.drainFunc(t.change)
	stage.DrainOnUndo = stage.Drain
	if t.replacesBrokenFrontEnd {
		stage.Name = "replace the broken front end, and switch Postfix"
		stage.Verify = t.testNewTables
	}
	return stage, nil
}

// newReleaseStage ends the front end, but keeps proxymap-local for one more reload. When a service leaves master.cf, master(8) kills its
// processes, which could still be working on a request from the front end.
func (r *Relay) newReleaseStage(ctx context.Context, t transition) (rollout.Stage, error) {
	return r.newInterimStage(ctx, t, "replace the front end", slices.Concat(t.switchEdits, t.releaseEdits))
}

// newFinishStage installs the final files. It runs even if they are unchanged, because an earlier run may have been killed between
// writing them and the reload.
func (r *Relay) newFinishStage(ctx context.Context, t transition) (rollout.Stage, error) {
	files, err := r.finalFiles(ctx, t.change)
	if err != nil {
		return rollout.Stage{}, err
	}
	stage := rollout.Stage{
		Name:   "reload Postfix, and verify its lookups",
		Files:  files,
		Reload: r.master.Reload,
		Verify: t.verifyLookups,
	}

	// Without a stage "switch", this one replaces the tables. A rollback must then wait for the processes that have the new ones.
	if t.needsPreparation() && !t.needsDrain {
		stage.DrainOnUndo = r.drainFunc(t.change)
	}
	return stage, nil
}

// newInterimStage returns a stage that reloads Postfix with some edits, and with the temporary approvals. If this run is killed, the
// approvals in main.cf tell the next run to finish its work.
func (r *Relay) newInterimStage(ctx context.Context, t transition, name string, edits []diff.Edit) (rollout.Stage, error) {
	files, err := t.change.FilesAfter(ctx, r.Host.Settings, edits, t.approvals)
	if err != nil {
		return rollout.Stage{}, err
	}
	return rollout.Stage{Name: name, Files: files, Reload: r.master.Reload}, nil
}

// finalFiles returns main.cf, master.cf and the record of the migration, postraft.adopted, as they are after the whole change.
func (r *Relay) finalFiles(ctx context.Context, change *diff.Change) (rollout.Files, error) {
	files, err := change.FilesAfter(ctx, r.Host.Settings, change.AllEdits(), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(files, change.Record)
	return files, nil
}

// drainFunc returns a function that waits until the current processes of Postfix have exited.
func (r *Relay) drainFunc(change *diff.Change) func(context.Context) error {
	limit := r.config.Wait + r.throttleTime(change) // They may be waiting for a broken service, which master(8) restarts only after a pause.
	return func(ctx context.Context) error { return r.master.Drain(ctx, limit) }
}
