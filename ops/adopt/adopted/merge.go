package adopted

// People keep editing /etc/postfix/virtual after its migration, and expect that to work. This file merges such edits into the raft tables,
// in rounds. A round handles the files that the editQueue finds due:
//
//  1. Wait until this node has every acknowledged write. Without a leader, the round ends here, and the files stay in the queue.
//  2. Plan and commit the merge of each file on its own.
//  3. Commit as one change the merges that were refused because they would break mail delivery. For example, a renamed mailbox and its
//     alias are in two files, and neither edit is valid without the other.
//  4. Tell the queue which files must be tried again.
//
// A merge that fails is reported in the status.

import (
	"context"
	"errors"
	"fmt"
	"time"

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
	// leaderTimeout limits the wait for the leader, and mergeTimeout the rest of a round.
	leaderTimeout = 2 * time.Second
	mergeTimeout  = 10 * time.Minute

	// maxCommitAttempts limits how often a merge is planned in one round, while others keep changing the table or the leader changes.
	maxCommitAttempts = 3
)

// MergeEdits merges the edits that WatchOriginals has noticed, until ctx ends.
func (m *Monitor) MergeEdits(ctx context.Context, svc *service.Service) {
	task.Every(ctx, pollInterval, func() { m.mergeDue(ctx, svc, time.Now) })
}

// mergeDue runs one round.
func (m *Monitor) mergeDue(ctx context.Context, svc *service.Service, now func() time.Time) {
	if len(m.edits.due(now())) == 0 {
		return
	}
	if err := awaitLeader(ctx, svc); err != nil {
		return
	}
	m.CheckOnce(ctx) // Until the monitor's first check, it is unknown which files are migrated.
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()

	// The settings and the list of files may have changed since the queue was last asked.
	settings := m.config.Settings()
	m.updateQueueLocked(settings)
	m.originals.Read = readerOf(ctx, settings)
	due := m.edits.due(now())

	refused, err := m.mergeEachLocked(ctx, svc, due)
	if err != nil {
		return // The files stay in the queue for the next round.
	}
	if len(refused) > 1 {
		m.commitLocked(ctx, svc, refused...) // After an error, each file keeps its own refusal, which explains more.
	}
	m.scheduleRetriesLocked(due, now)
	m.checkLocked(ctx) // This updates the warnings at once. If the state cannot be stored, the next Check tries again, and logs that.
}

// mergeEachLocked merges the files one by one, and records each failure with its file. It returns the merges that were refused because they
// would break mail delivery. An error means that the round cannot continue.
func (m *Monitor) mergeEachLocked(ctx context.Context, svc *service.Service, due []dueMerge) ([]*adoptedfile.Merge, error) {
	var refused []*adoptedfile.Merge
	for _, file := range due {
		err := m.mergeFileLocked(ctx, svc, file)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if errors.Is(err, errNotCurrent) {
			return nil, err
		}
		if err != nil {
			m.originals.Files[file.table].SetMergeError(describeFailure(err))
		}
		if refusal, isRefusal := errors.AsType[*brokenDeliveryError](err); isRefusal {
			refused = append(refused, refusal.merge)
		}
	}
	return refused, nil
}

// scheduleRetriesLocked tells the queue that the merges have ended, and when each must be tried again.
func (m *Monitor) scheduleRetriesLocked(due []dueMerge, now func() time.Time) {
	for _, file := range due {
		var retryAt time.Time
		if m.originals.Files[file.table].NeedsRetry() {
			retryAt = now().Add(retryInterval)
		}
		m.edits.finish(file, now(), retryAt)
	}
}

// A brokenDeliveryError is the refusal of a merge that would leave a problem in the tables, such as an alias to a missing mailbox.
type brokenDeliveryError struct {
	merge *adoptedfile.Merge
	cause error
}

func (e *brokenDeliveryError) Error() string { return e.cause.Error() }
func (e *brokenDeliveryError) Unwrap() error { return e.cause }

// errNotCurrent means that this node may lack changes, and so cannot judge an edit yet.
var errNotCurrent = errors.New("this node has lost contact with the leader")

// awaitLeader waits until this node has every write that the leader has acknowledged.
func awaitLeader(ctx context.Context, svc *service.Service) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	if err := svc.Session(auth.Job()).Barrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	return nil
}

// mergeFileLocked plans and commits the merge of one file. It starts again if the table or the leader has changed meanwhile.
func (m *Monitor) mergeFileLocked(ctx context.Context, svc *service.Service, due dueMerge) error {
	for attempt := 1; ; attempt++ {
		merge, err := m.planLocked(svc, due)
		if err != nil {
			return err
		}
		err = m.commitLocked(ctx, svc, merge)
		if err == nil {
			return nil
		}
		if api.Classify(err).Reason == api.ReasonProblems {
			return &brokenDeliveryError{merge: merge, cause: err}
		}
		isTransient := api.HasKind(err, api.Changed) || api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome)
		if !isTransient || attempt == maxCommitAttempts {
			return err
		}
		if err := awaitLeader(ctx, svc); err != nil {
			return err
		}
	}
}

// planLocked computes the merge of one file into the current version of its table.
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
	request := adoptedfile.MergeRequest{
		Table:         table,
		History:       adoptedfile.ReadKeyHistory(svc.Node().FSM().History(), state, due.table, file.LastMerge.Index),
		HasOtherOwner: hasOtherOwner(svc, due.table),
		Now:           due.dueAt,
	}
	if due.isSettled {
		request.SettledStat = due.stat
	}
	return m.originals.PlanMerge(file, request)
}

// hasOtherOwner reports whether a source or a watched file fills a table, and would revert a merge.
func hasOtherOwner(svc *service.Service, table string) bool {
	ownerWarnings := svc.Session(auth.Job()).OverwriteWarnings(table) // The service warns of each such owner.
	return len(ownerWarnings) > 0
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
