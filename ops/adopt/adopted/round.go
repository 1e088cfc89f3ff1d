package adopted

// People keep editing /etc/postfix/virtual after its migration, and expect that to work. The agent merges such edits into the raft tables in
// rounds. A round handles the files that the editQueue finds due, or those that "postraft merge" names:
//
//  1. Examine each file, and write its merge unless the version is held.
//  2. Write as one change the merges that were refused because they would break mail delivery. For example, a renamed mailbox and its
//     alias are in two files, and neither edit is valid without the other.
//  3. Force or discard the versions that are still held, if an operator has asked for that.
//  4. Save the list of files, and tell the queue the outcomes.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
)

// maxWriteAttempts limits how often a file is examined in one round, while others keep changing the table or the leader changes.
const maxWriteAttempts = 3

// A round has what all steps of one round need. The Monitor's lock is held throughout.
type round struct {
	*Monitor
	now      func() time.Time
	settings Settings
	usage    catalog.Usage
	trails   trailsByRelay
	request  api.MergeRequest // zero unless an operator has started the round
}

func (m *Monitor) newRoundLocked(ctx context.Context, request api.MergeRequest, now func() time.Time) *round {
	settings := m.config.Settings()
	m.updateQueueLocked(settings)
	return &round{
		Monitor:  m,
		now:      now,
		settings: settings,
		usage:    m.config.Usage(ctx),
		trails:   m.readTrails(),
		request:  request,
	}
}

// A fileResult is what a round has done with one file.
type fileResult struct {
	due        dueFile
	file       *adoptedfile.TrackedFile
	baseBefore string // the digest of its base before the round

	// These describe the last attempt. isExamined is false if there was none, or if the file was being written.
	isExamined bool
	cluster    clusterVersion
	merge      *adoptedfile.Merge // nil if there was nothing to write
	err        error              // why the merge was not written; it has also become the reason of a hold

	decision api.MergeAction // the operator's decision, if it has been carried out
}

// run takes all steps, and returns a result for each file. It fails if ctx ends, or if this node loses contact with the leader.
func (r *round) run(ctx context.Context, due []dueFile) ([]*fileResult, error) {
	var results []*fileResult
	for _, file := range due {
		tracked := r.originals.Files[file.table]
		results = append(results, &fileResult{due: file, file: tracked, baseBefore: tracked.Digest})
	}
	defer r.record(ctx, results) // The files that were merged before a failure must be recorded too.

	for _, result := range results {
		if err := r.examineAndAct(ctx, result, r.writeUnlessHeld); err != nil {
			return nil, err
		}
	}
	r.writeRefusedTogether(ctx, results)
	for _, result := range results {
		if !r.hasDecisionFor(result.file) {
			continue
		}
		if err := r.examineAndAct(ctx, result, r.decide); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// examineAndAct examines one file, and calls act if it has a merge. It starts again if the table or the leader has changed meanwhile. An
// error means that the round cannot continue.
func (r *round) examineAndAct(ctx context.Context, result *fileResult, act func(context.Context, *fileResult) error) error {
	result.isExamined = false
	for attempt := 1; ; attempt++ {
		result.cluster = clusterVersion{table: r.tableVersion(result.due.table), otherFiles: r.trails.serial}
		merge, err := r.examine(ctx, result.due)
		if errors.Is(err, adoptedfile.ErrBeingWritten) {
			r.edits.postpone(result.due.table, r.now())
			return nil
		}
		if err != nil {
			return err
		}
		result.merge = merge
		result.err = nil
		if merge != nil {
			result.err = act(ctx, result)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !isTransient(result.err) || attempt == maxWriteAttempts {
			result.isExamined = true
			return nil
		}
		if err := r.awaitLeader(ctx); err != nil {
			return err
		}
	}
}

func isTransient(err error) bool {
	return api.HasKind(err, api.Changed) || api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome)
}

// examine compares a file with the current version of its table.
func (r *round) examine(ctx context.Context, due dueFile) (*adoptedfile.Merge, error) {
	node := r.cluster.Service.Node()
	state, err := node.State()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	f := r.originals.Files[due.table]
	table, exists := state.Table(due.table)
	if !exists {
		f.HoldWithoutTable()
		return nil, nil
	}

	memory := r.cluster.Service.Session(auth.Job()).NewReservation()
	defer memory.Release()
	return r.originals.Examine(ctx, f, adoptedfile.Request{
		Reader:       adoptedfile.Reader{ConfigDir: r.settings.ConfigDir, Memory: memory},
		Table:        table,
		HasLists:     f.Type == dict.TypeAliases || catalog.HasRole(r.usage.Uses(due.table), catalog.Aliases),
		Log:          filemerge.TableLog{History: node.FSM().History(), State: state, Table: due.table, OwnNode: node.Name()},
		OtherTrails:  r.trails.of(due.table),
		Completeness: due.completeness,
		SettledStamp: due.files.VersionStamp,
		ReadByRoot:   r.request.Supplied[due.table],
	})
}

// writeUnlessHeld is step 1.
func (r *round) writeUnlessHeld(ctx context.Context, result *fileResult) error {
	if result.file.Held != nil {
		return nil
	}
	return r.writeOrHold(ctx, overrides{}, result.merge)
}

// writeRefusedTogether is step 2.
func (r *round) writeRefusedTogether(ctx context.Context, results []*fileResult) {
	var refused []*adoptedfile.Merge
	for _, result := range results {
		if result.err != nil && api.Classify(result.err).Reason == api.ReasonProblems {
			refused = append(refused, result.merge)
		}
	}
	if len(refused) > 1 {
		r.write(ctx, overrides{}, refused...) // After an error, each file keeps its own refusal, which explains more.
	}
}

// hasDecisionFor reports whether the request forces or discards the held version of a file.
func (r *round) hasDecisionFor(f *adoptedfile.TrackedFile) bool {
	hasKnownEntries := f.Held != nil && f.Held.Digest != ""
	return r.request.Action != api.NoDecision && hasKnownEntries && r.isReviewed(f.Table, f.Held.Digest)
}

// isReviewed reports whether the decision of the request covers a version.
func (r *round) isReviewed(table, digest string) bool {
	return r.request.IfVersions == nil || r.request.IfVersions[table] == digest
}

// decide is step 3.
func (r *round) decide(ctx context.Context, result *fileResult) error {
	f := result.file
	if !r.isReviewed(f.Table, result.merge.Digest()) {
		return r.writeUnlessHeld(ctx, result) // The file has changed again within this round.
	}
	if r.request.Action == api.MergeDiscard {
		if err := r.originals.Discard(result.merge); err != nil {
			result.merge.Hold(adoptedfile.HoldUnstored(err))
			return err
		}
		r.config.Logger.Info("edit discarded", "file", f.Path, "table", f.Table)
	} else {
		result.merge.Force()
		if err := r.writeOrHold(ctx, overridesOf(r.request.Action), result.merge); err != nil {
			return err
		}
	}
	result.decision = r.request.Action
	return nil
}

// record is step 4.
func (r *round) record(ctx context.Context, results []*fileResult) {
	var withObsoleteVersions []string
	for _, result := range results {
		f := result.file
		if f.Digest != result.baseBefore || r.request.Supplied[f.Table].Digest != "" {
			withObsoleteVersions = append(withObsoleteVersions, f.Table)
		}
	}
	// If this fails, the list on disk still has the pending write, so nothing is lost. The next Check tries again, and logs the error.
	r.originals.SaveAndTidy(withObsoleteVersions...)

	for _, result := range results {
		if !result.isExamined {
			continue
		}
		f := result.file
		f.ReleaseMemory()
		found := outcome{status: f.Status, hasLeftOut: len(f.Report.LeftOut.Keys) > 0, cluster: result.cluster}
		r.edits.finish(result.due, f.Original, found, r.now())
	}
	r.checkLocked(ctx) // This updates the warnings at once, and tells the other relays of the new versions.
}
