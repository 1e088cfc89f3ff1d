package adopted

// People keep editing /etc/postfix/virtual after its migration, and expect that to work. This file merges such an edit into the raft
// table. One round has these steps, for the files that the editQueue finds due:
//
//  1. Wait until this node has every acknowledged write. Without a leader, the round ends here, and the files stay in the queue.
//  2. Plan the merge of each file, commit it on the condition that the table is unchanged, and save the new merge base.
//  3. Commit together the merges that were refused for their problems. A renamed mailbox and its alias can only pass as one change.
//
// The commit passes the same guards as the import of a watched file, such as the removal limit. A merge that fails is reported in the
// status, and is tried again later.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

const (
	// leaderTimeout limits step 1, and mergeTimeout the other steps of a round.
	leaderTimeout = 2 * time.Second
	mergeTimeout  = 10 * time.Minute

	// maxCommitAttempts limits how often step 2 starts again because others keep changing the table, or the leader has changed.
	maxCommitAttempts = 3
)

// MergeEdits merges the edits that WatchOriginals has noticed, until ctx ends.
func (m *Monitor) MergeEdits(ctx context.Context, svc *service.Service) {
	task.Every(ctx, pollInterval, func() { m.mergeDue(ctx, svc, time.Now) })
}

// mergeDue runs one round.
func (m *Monitor) mergeDue(ctx context.Context, svc *service.Service, now func() time.Time) {
	if len(m.edits.due(now())) == 0 || awaitLeader(ctx, svc) != nil {
		return
	}
	m.CheckOnce(ctx) // The first check finds out which files are migrated.
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()

	settings := m.config.Settings()
	m.followOriginalsLocked(settings)
	m.originals.Read = readerOf(ctx, settings)
	due := m.edits.due(now())
	var refused []*adoptedfile.Merge
	for _, next := range due {
		merge, err := m.mergeFileLocked(ctx, svc, next)
		if errors.Is(err, errNotCurrent) || ctx.Err() != nil {
			return
		}
		if err != nil {
			m.originals.Files[next.table].SetObstacle(describeFailure(err))
		}
		if err != nil && api.Classify(err).Reason == api.ReasonProblems {
			refused = append(refused, merge)
		}
	}
	if len(refused) > 1 {
		m.commitLocked(ctx, svc, refused...) // After an error, each file keeps its own refusal, which explains more.
	}

	for _, next := range due {
		var retryAt time.Time
		if m.originals.Files[next.table].NeedsRetry() {
			retryAt = now().Add(retryInterval)
		}
		m.edits.finish(next, now(), retryAt)
	}
	m.checkLocked(ctx) // This updates the warnings at once. If the state cannot be stored, the next Check tries again, and logs that.
}

// errNotCurrent means that this node may lack changes, and so cannot judge an edit yet.
var errNotCurrent = errors.New("this node has lost contact with the leader")

func awaitLeader(ctx context.Context, svc *service.Service) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	if err := svc.Session(auth.Job()).Barrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	return nil
}

// mergeFileLocked is step 2 for one file. It also returns the merge if only its commit has failed.
func (m *Monitor) mergeFileLocked(ctx context.Context, svc *service.Service, due dueMerge) (*adoptedfile.Merge, error) {
	for attempt := 1; ; attempt++ {
		merge, err := m.planLocked(svc, due)
		if err != nil {
			return nil, err
		}
		err = m.commitLocked(ctx, svc, merge)
		mayPassNow := api.HasKind(err, api.Changed) || api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome)
		if !mayPassNow || attempt == maxCommitAttempts {
			return merge, err
		}
		if err := awaitLeader(ctx, svc); err != nil {
			return nil, err
		}
	}
}

func (m *Monitor) planLocked(svc *service.Service, due dueMerge) (*adoptedfile.Merge, error) {
	state, err := svc.Node().State()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	table, exists := state.Table(due.table)
	if !exists {
		return nil, errors.New("its table does not exist")
	}
	file := m.originals.Files[due.table]
	circumstances := adoptedfile.Circumstances{
		Table:         table,
		History:       adoptedfile.ReadHistory(svc.Node().FSM().History(), state, due.table, file.LastMerge.Index),
		HasOtherOwner: hasOtherOwner(svc, due.table),
	}
	if due.isSettled {
		circumstances.SettledStat = due.stat
	}
	return m.originals.PlanMerge(file, circumstances)
}

// hasOtherOwner reports whether a source or a watched file fills a table, and would revert a merge.
func hasOtherOwner(svc *service.Service, table string) bool {
	return len(svc.Session(auth.Job()).OverwriteWarnings(table)) > 0
}

// commitLocked writes some merges as one change, and saves their merge bases.
func (m *Monitor) commitLocked(ctx context.Context, svc *service.Service, merges ...*adoptedfile.Merge) error {
	index, err := submitMerges(ctx, svc, merges, m.config.Settings().MaxChange)
	if err != nil {
		return err
	}
	var errs []error
	for _, merge := range merges {
		m.logMerge(merge, index)
		errs = append(errs, m.originals.SaveMerge(merge, index))
	}
	return errors.Join(errs...)
}

// submitMerges returns the index of the change, or 0 if no table changes. maxChange is the setting watch_max_change.
func submitMerges(ctx context.Context, svc *service.Service, merges []*adoptedfile.Merge, maxChange float64) (uint64, error) {
	var operation tables.ImportTables
	var paths []string
	for _, merge := range merges {
		if !merge.ChangesTable() {
			continue
		}
		if err := checkMaxChange(merge, maxChange); err != nil {
			return 0, err
		}
		// With any other way, the merge would count as a deployment, and a first "postraft apply" would delete earlier puts.
		options := tables.ImportOptions{Type: merge.Table.Type, Way: fsm.WayMerge, IfDigest: merge.Table.Permanent().Digest().String()}
		operation.Imports = append(operation.Imports, &tables.ImportTable{Table: merge.File.Table, Options: options, Entries: merge.Entries.All()})
		paths = append(paths, merge.File.Path)
	}
	if len(paths) == 0 {
		return 0, nil
	}
	author := auth.JobNamed(fsm.EditAuthor(strings.Join(paths, " and ")))
	result, err := svc.Session(author).Submit(ctx, &operation, service.WriteOptions{IsEdit: true})
	return result.Index, err
}

func checkMaxChange(merge *adoptedfile.Merge, percent float64) error {
	if percent == 0 {
		return nil
	}
	before := merge.Table.Permanent()
	changes := adoptedfile.Compare(merge.Table.Type, before, merge.Entries)
	return api.CheckChangeLimit(percent, before.Len(), len(changes.Changed), len(changes.Deleted))
}

func (m *Monitor) logMerge(merge *adoptedfile.Merge, index uint64) {
	logger := m.config.Logger.With("file", merge.File.Path, "table", merge.File.Table)
	if merge.ChangesTable() {
		changes := adoptedfile.Compare(merge.Table.Type, merge.Table.Permanent(), merge.Entries)
		logger.Info("edit merged", "added", len(changes.Added), "changed", len(changes.Changed), "removed", len(changes.Deleted), "index", index)
	}
	if len(merge.RepeatedKeys) > 0 {
		logger.Info("edit not merged again, because the table has had it and has changed since", "keys", len(merge.RepeatedKeys))
	}
}

// describeFailure returns the cause of a failed merge, without the advice that a refusal has for a command.
func describeFailure(err error) error {
	if refusal, isRefusal := errors.AsType[*tables.Refusal](err); isRefusal {
		return errors.New(refusal.Text)
	}
	if refusal, isRefusal := errors.AsType[*api.Error](err); isRefusal {
		return errors.New(refusal.Text)
	}
	return err
}

// readerOf returns the function with which the tracker reads a text or a database, until ctx ends.
func readerOf(ctx context.Context, settings Settings) func(api.AdoptedFile) (*packed.Table, error) {
	return func(file api.AdoptedFile) (*packed.Table, error) {
		return adoptedfile.ReadOriginal(ctx, postcmd.Commands(settings.ConfigDir), file)
	}
}
