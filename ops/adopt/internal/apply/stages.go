package apply

// A migration and a revert both run a list of stages, each of which replaces some files, reloads a daemon, and verifies the result. If a
// stage fails, package rollout undoes all of them.
//
// The record is the file postraft.adopted, which lists what a migration has changed. The agent compares it with main.cf and master.cf. So it
// must agree with them whatever happens to the stages, or the agent raises a false alarm.

import (
	"context"
	"errors"
	"fmt"
	"os"

	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// checkUnchanged returns an error if somebody else has edited a configuration file since Open.
func (r *Relay) checkUnchanged() error {
	if err := r.disk.CheckUnchanged(); err != nil {
		return api.Errorf(api.Retry, "%v", err).Advise("the configuration was not changed; run the command again")
	}
	return nil
}

// runStages runs stages, and undoes them if one fails. The exception is rollout.ErrBusy, which means that Postfix is switched, that some old
// sessions still use the previous tables, and that the remaining stages have not run.
func (r *Relay) runStages(ctx context.Context, stages []rollout.Stage) error {
	err := rollout.Run(ctx, r.disk, stages, r.config.OnStage)
	if err == nil || errors.Is(err, rollout.ErrBusy) {
		return err
	}
	if recordErr := r.recordRollback(ctx); recordErr != nil {
		return errors.Join(err, recordErr)
	}
	return err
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
	record := adopted.Record{State: adopted.Reverted}
	if err := r.disk.Write(rollout.Files{path: record.Bytes()}); err != nil {
		return fmt.Errorf("record the rollback: %w", err)
	}
	return nil
}
