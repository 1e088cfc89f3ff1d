package apply

// A migration and a revert both run a list of stages. Each stage replaces some configuration files, reloads a daemon, and verifies the result.
// If a stage fails, package rollout restores the files of all stages.
//
// One of the files is the record. The agent regularly makes a drift check: it compares the record with main.cf and master.cf, and warns
// if they disagree, or if a record that it has seen is missing.
//
// Invariant: a rollback leaves nothing that makes the drift check raise a false alarm.

import (
	"context"
	"errors"
	"fmt"
	"os"

	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// checkUnchanged returns an error if somebody else has edited a configuration file since Open.
func (r *Relay) checkUnchanged() error {
	if err := r.disk.CheckUnchanged(); err != nil {
		return api.Errorf(api.Retry, "%v", err).Advise("the configuration was not changed; run the command again")
	}
	return nil
}

// runStages runs the stages in order, and undoes all of them if one fails.
//
// The error rollout.ErrOldProcesses is an exception, after which nothing is undone. It means that Postfix uses the new tables, but that some
// SMTP sessions still use the previous ones. The remaining stages have not run.
func (r *Relay) runStages(ctx context.Context, stages []rollout.Stage) error {
	err := rollout.Run(ctx, r.disk, stages, r.config.OnStage)
	if err == nil || errors.Is(err, rollout.ErrOldProcesses) {
		return err
	}
	if recordErr := r.recordRollback(ctx); recordErr != nil {
		return errors.Join(err, recordErr)
	}
	return err
}

// requestDriftCheck makes the agent run its drift check now, and waits for the check to end. It does nothing if the agent is down.
func (r *Relay) requestDriftCheck(ctx context.Context) {
	isAgentRunning := r.Host.Agent.Err == nil
	if isAgentRunning {
		importer.AskForCheck(ctx, r.config.Agent)
	}
}

// recordRollback prevents a false alarm after the rollback of a first migration. The alarm would come about as follows:
//
//  1. A stage creates the record.
//  2. The agent reads the record, and remembers that the relay is migrated.
//  3. A later stage fails, and the rollback deletes the record.
//  4. The agent warns that the record is lost.
//
// So if step 2 has happened, recordRollback writes a record with the state "reverted".
func (r *Relay) recordRollback(ctx context.Context) error {
	path := r.Host.RecordPath()
	if _, err := os.Stat(path); err == nil {
		return nil // The relay had a record before this run, and the rollback has restored it.
	}
	if r.Host.HasLostRecord {
		return nil // The record was lost before this run, so the warning is correct.
	}

	// The agent may be in the middle of step 2. Once a new drift check has ended, the agent has saved the result of the earlier one too.
	r.requestDriftCheck(context.WithoutCancel(ctx))
	if !r.Host.AgentHasSeenMigration() {
		return nil
	}
	record := migration.Record{State: migration.Reverted}
	if err := r.disk.Write(rollout.Files{path: record.Bytes()}); err != nil {
		return fmt.Errorf("record the rollback: %w", err)
	}
	return nil
}
