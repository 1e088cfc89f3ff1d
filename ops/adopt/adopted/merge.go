package adopted

// People keep editing /etc/postfix/virtual after its migration, and expect that to work. This file merges such edits into the raft tables,
// in rounds. A round handles the files that the editQueue finds due, or those that "postraft merge" names:
//
//  1. Wait until this node has every acknowledged write. Without a leader, the round ends here, and the files stay in the queue.
//  2. Examine each file, and write its merge unless the version is held.
//  3. Write as one change the merges that were refused because they would break mail delivery. For example, a renamed mailbox and its
//     alias are in two files, and neither edit is valid without the other.
//  4. Force or discard the versions that are still held, if an operator has asked for that.
//  5. Save the list of files, and tell the queue the outcomes.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/host/task"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

const (
	// leaderTimeout limits the wait for the leader, and mergeTimeout the rest of a round.
	leaderTimeout = 2 * time.Second
	mergeTimeout  = 10 * time.Minute

	// maxWriteAttempts limits how often a file is examined in one round, while others keep changing the table or the leader changes.
	maxWriteAttempts = 3
)

// A Cluster is what a Monitor needs to merge edits.
type Cluster struct {
	Service  *service.Service
	Reviewer *review.Reviewer
}

// Attach must be called before MergeEdits, Merge and CheckPeriodically.
func (m *Monitor) Attach(cluster Cluster) {
	m.cluster = cluster
}

// MergeEdits merges the edits that WatchOriginals has noticed, until ctx ends.
func (m *Monitor) MergeEdits(ctx context.Context) {
	task.Every(ctx, pollInterval, func() { m.mergeDue(ctx, time.Now) })
}

// mergeDue runs one round, if any file is due. After an error, the files stay in the queue for the next one.
func (m *Monitor) mergeDue(ctx context.Context, now func() time.Time) {
	if len(m.edits.due(now(), m.clusterVersionOf)) == 0 {
		return
	}
	if err := m.awaitLeader(ctx); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	m.CheckOnce(ctx) // Until the monitor's first check, it is unknown which files are migrated.
	m.mu.Lock()
	defer m.mu.Unlock()

	// The settings and the list of files may have changed since the queue was last asked.
	r := m.newRoundLocked(ctx, api.MergeRequest{}, now)
	r.run(ctx, m.edits.due(now(), m.clusterVersionOf))
}

// errNotCurrent means that this node may lack changes, and so cannot judge an edit yet.
var errNotCurrent = errors.New("no edit can be merged now")

// awaitLeader waits until this node has every write that the leader has acknowledged.
func (m *Monitor) awaitLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	if err := m.cluster.Service.Session(auth.Job()).Barrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	return nil
}

// A round is the state of one round. The Monitor's lock is held throughout.
type round struct {
	*Monitor
	now      func() time.Time
	settings Settings
	usage    catalog.Usage
	trails   trailsByRelay
	request  api.MergeRequest // zero unless an operator has started the round

	seen       map[string]clusterVersion  // by table, for the files that have been examined
	rebased    []string                   // the tables whose files may have versions to delete
	actedOn    map[string]api.MergeAction // by table
	breakAlone []*adoptedfile.Merge       // for step 3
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
		seen:     map[string]clusterVersion{},
		actedOn:  map[string]api.MergeAction{},
	}
}

// run takes the steps 2 to 5. It fails if ctx ends, or if this node loses contact with the leader.
func (r *round) run(ctx context.Context, due []dueFile) error {
	err := r.mergeAll(ctx, due)

	// A failure to save is repeated and logged by the next Check. The list on disk then still has the pending write.
	r.originals.SaveAndTidy(r.rebased...)
	for _, file := range due {
		cluster, isExamined := r.seen[file.table]
		if !isExamined {
			continue
		}
		f := r.originals.Files[file.table]
		f.ReleaseMemory()
		result := outcome{status: f.Status, hasLeftOut: len(f.Report.LeftOut.Keys) > 0, cluster: cluster}
		r.edits.finish(file, f.Original, result, r.now())
	}
	r.checkLocked(ctx) // This updates the warnings and the trails at once.
	return err
}

func (r *round) mergeAll(ctx context.Context, due []dueFile) error {
	for _, file := range due {
		if err := r.handle(ctx, file, r.writeUnlessHeld); err != nil {
			return err
		}
	}
	if len(r.breakAlone) > 1 {
		r.write(ctx, api.MergeNothing, r.breakAlone...) // After an error, each file keeps its own refusal, which explains more.
	}
	for _, file := range due {
		if !r.isToBeDecided(r.originals.Files[file.table]) {
			continue
		}
		if err := r.handle(ctx, file, r.decide); err != nil {
			return err
		}
	}
	return nil
}

// handle examines one file, and passes its merge to act. It starts again if the table or the leader has changed meanwhile. An error means
// that the round cannot continue.
func (r *round) handle(ctx context.Context, file dueFile, act func(context.Context, *adoptedfile.Merge) error) error {
	delete(r.seen, file.table)
	cluster := clusterVersion{trails: r.trails.serial}
	for attempt := 1; ; attempt++ {
		cluster.table = r.tableVersion(file.table)
		merge, err := r.examine(ctx, file)
		if errors.Is(err, adoptedfile.ErrBeingWritten) {
			r.edits.postpone(file.table, r.now())
			return nil
		}
		if err != nil {
			return err
		}
		if merge != nil {
			err = act(ctx, merge)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		isTransient := api.HasKind(err, api.Changed) || api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome)
		if !isTransient || attempt == maxWriteAttempts {
			r.seen[file.table] = cluster
			return nil // Any other error has become the reason of a hold.
		}
		if err := r.awaitLeader(ctx); err != nil {
			return err
		}
	}
}

// examine compares a file with the current version of its table.
func (r *round) examine(ctx context.Context, file dueFile) (*adoptedfile.Merge, error) {
	node := r.cluster.Service.Node()
	state, err := node.State()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	f := r.originals.Files[file.table]
	table, exists := state.Table(file.table)
	if !exists {
		f.HoldWithoutTable()
		return nil, nil
	}

	memory := r.cluster.Service.Session(auth.Job()).NewReservation()
	defer memory.Release()
	request := adoptedfile.Request{
		Reader:       adoptedfile.Reader{ConfigDir: r.settings.ConfigDir, Memory: memory},
		Table:        table,
		HasLists:     f.Type == dict.TypeAliases || catalog.HasRole(r.usage.Uses(file.table), catalog.Aliases),
		Log:          filemerge.TableLog{History: node.FSM().History(), State: state, Table: file.table, OwnNode: node.Name()},
		OtherTrails:  r.trails.of(file.table),
		Completeness: file.completeness,
		SettledStamp: file.files.Version,
		Supplied:     r.request.Supplied[file.table],
	}
	baseBefore := f.Digest
	merge, err := r.originals.Examine(ctx, f, request)
	if f.Digest != baseBefore || request.Supplied.Digest != "" {
		r.rebased = append(r.rebased, file.table)
	}
	return merge, err
}

// writeUnlessHeld is step 2.
func (r *round) writeUnlessHeld(ctx context.Context, merge *adoptedfile.Merge) error {
	if merge.File.Held != nil {
		return nil
	}
	err := r.writeOrHold(ctx, api.MergeNothing, merge)
	if err != nil && api.Classify(err).Reason == api.ReasonProblems {
		r.breakAlone = append(r.breakAlone, merge)
	}
	return err
}

// isToBeDecided reports whether the action of the request applies to the held version of a file.
func (r *round) isToBeDecided(f *adoptedfile.TrackedFile) bool {
	if r.request.Action == api.MergeNothing || f.Held == nil || f.Held.Digest == "" {
		return false
	}
	return r.request.IfVersions == nil || r.request.IfVersions[f.Table] == f.Held.Digest
}

// decide is step 4.
func (r *round) decide(ctx context.Context, merge *adoptedfile.Merge) error {
	f := merge.File
	if r.request.IfVersions != nil && r.request.IfVersions[f.Table] != merge.Digest() {
		return r.writeUnlessHeld(ctx, merge) // The file has changed again within this round.
	}
	var err error
	if r.request.Action == api.MergeDiscard {
		err = r.discard(merge)
	} else {
		merge.Force()
		err = r.writeOrHold(ctx, r.request.Action, merge)
	}
	if err == nil {
		r.actedOn[f.Table] = r.request.Action
	}
	return err
}

func (r *round) discard(merge *adoptedfile.Merge) error {
	if err := r.originals.Discard(merge); err != nil {
		merge.HoldUnstored(err)
		return err
	}
	r.rebased = append(r.rebased, merge.File.Table)
	r.config.Logger.Info("edit discarded", "file", merge.File.Path, "table", merge.File.Table)
	return nil
}

// tableVersion returns the version of a table, or 0 if it is missing.
func (m *Monitor) tableVersion(name string) uint64 {
	if table := m.config.Table(name); table != nil {
		return table.Version
	}
	return 0
}

func (m *Monitor) clusterVersionOf(table string) clusterVersion {
	return clusterVersion{table: m.tableVersion(table), trails: m.trailsSerial()}
}
