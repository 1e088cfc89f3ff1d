package sourcesync

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"postraft/dict/source"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// The sources and fallback copies of one database are synchronized together, in rounds. The output of a command has a round of its own.
//
//  1. Read all tables from one snapshot of the database (read.go).
//  2. Guard each table against mass deletion, and against a replica that lags (sync.go, fallback.go).
//  3. Withdraw the keys that have changed from each copy that stays behind, so that it answers RETRY for them (withdraw.go).
//  4. Commit all tables as one change (commit.go).

const (
	// minSyncTimeout limits one round. A table with a longer interval gets that interval instead.
	minSyncTimeout = 2 * time.Minute

	// maxSyncAttempts is how often a round is made if other syncs of its tables keep finishing during the read.
	maxSyncAttempts = 3
)

// A round is one sync of some tables.
type round struct {
	syncer   *Syncer
	service  *service.Service
	database *databaseReader // nil for a command
	effort   source.Effort

	tables  []*tableSync
	skipped []*trackedSource // the other tables of the database, which are not due; see lastSync.hasOwnSchedule

	state      *fsm.State // before the read
	readResult source.RoundResult
}

// A tableSync is the part of one table in a round.
type tableSync struct {
	src     *trackedSource
	options tables.ImportOptions
	rows    *atomic.Int64 // counts the rows that are read

	syncState
}

// A syncState has what the steps of a round find out about a table. A repeated round starts with the zero value.
type syncState struct {
	// err is set by the first step that fails. Later steps then leave the table alone, except that a fallback copy may have keys withdrawn.
	err error

	// Step 1 sets these.
	outcome  source.Outcome
	reported []string // the keys that a fallback copy has taken from the relays' reports

	// Step 2 sets these.
	entries       iter.Seq2[[]byte, []byte] // to import; nil if the table stays as it is
	counts        tables.ImportResult       // what that import changes
	changedKeys   []string                  // the keys that the database has added or changed
	mayLag        bool                      // another reader or host than before has delivered the table; see origin.go
	lineage       *lineage                  // which of those have delivered its keys after this sync; nil in a dry run
	isLossRefused bool                      // the table has lost so much that the whole database is suspect
	keepReason    keepReason

	// Step 4 sets this, unless the table stays as it is.
	result service.Result
}

func newTableSync(src *trackedSource, options tables.ImportOptions) *tableSync {
	return &tableSync{src: src, options: options, rows: new(atomic.Int64)}
}

func (t *tableSync) name() string {
	return t.src.table.Table
}

func (t *tableSync) isFallback() bool {
	return t.src.table.Source.IsFallback()
}

// run sets the result or the error of each table. A table that another sync has changed meanwhile is read again, because that sync may
// have read newer content.
func (r *round) run(ctx context.Context) {
	unlock, err := r.database.lock(ctx)
	if err != nil {
		r.failAll(err)
		return
	}
	defer unlock()

	isConflict := func(t *tableSync) bool { return errors.Is(t.err, tables.ErrChanged) }
	for range maxSyncAttempts {
		r.runOnce(ctx)
		if !slices.ContainsFunc(r.tables, isConflict) {
			return
		}
	}
	for _, t := range r.tables {
		if isConflict(t) {
			t.err = api.Errorf(api.Retry, "the table was modified concurrently during each of %d sync attempts", maxSyncAttempts).
				Advise("to see by whom, run: postraft history %s", t.name())
		}
	}
}

func (r *round) failAll(err error) {
	for _, t := range r.tables {
		t.err = err
	}
}

func (r *round) runOnce(ctx context.Context) {
	ctx, cancel := r.tables[0].src.table.withSyncTimeout(ctx)
	defer cancel()
	for _, t := range r.tables {
		t.syncState = syncState{}
	}
	if err := r.loadState(ctx); err != nil {
		r.failAll(err)
		return
	}

	if r.database == nil {
		r.readCommand(ctx)
	} else {
		r.readDatabase(ctx)
	}
	for _, t := range r.tables {
		if t.err == nil && !t.isFallback() {
			t.err = r.prepareSource(ctx, t)
		}
	}
	r.prepareFallbacks()
	r.commit(ctx)
	for _, t := range r.tables {
		r.conclude(t)
	}
}

// syncTimeout returns how long one sync of the table may take.
func (t Table) syncTimeout() time.Duration {
	return max(minSyncTimeout, t.Every)
}

func (t Table) withSyncTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := t.syncTimeout()
	tooSlow := api.Errorf(api.Retry, "timed out after %v", timeout).Advise("increase source_interval to allow more time")
	return context.WithTimeoutCause(ctx, timeout, tooSlow)
}

// loadState sets r.state, the version of the tables on which the round builds. A key that somebody writes after it keeps that value,
// because the database may have been read before it got the same change.
func (r *round) loadState(ctx context.Context) (err error) {
	node := r.service.Node()
	for _, t := range r.tables {
		t.options.Type = node.TypeOf(t.name(), t.src.table.Type)
		if t.isFallback() && !t.options.DryRun { // Release 1.4 has let tokens write temporary values into a fallback copy.
			if err := r.service.EndTemporaryValues(ctx, t.name()); err != nil {
				return err
			}
		}
		if t.options.NewVersion { // A requested sync must see all that was committed before the request.
			if err := node.Barrier(ctx); err != nil {
				return err
			}
		}
	}
	r.state, err = node.State()
	return err
}

// conclude stores what the next sync of a table must know of this one.
func (r *round) conclude(t *tableSync) {
	if t.isFallback() {
		r.concludeFallback(t)
	}
	if t.options.DryRun {
		return
	}
	if t.err == nil || t.isLossRefused {
		t.src.setLossRefused(t.isLossRefused)
	}
	if t.err != nil {
		return
	}
	if t.lineage != nil {
		r.syncer.lineages.store(t.name(), *t.lineage)
	}
	if !t.isFallback() {
		r.recordLoss(t)
	}
}

// report publishes the outcome of a table's scheduled sync.
func (r *round) report(t *tableSync, began syncStart) {
	isFilling := func(t *tableSync) bool { return t.outcome.Update != nil && !t.outcome.Update.IsFinished }
	if t.err == nil && !slices.ContainsFunc(r.tables, isFilling) {
		t.src.recordRead(r.readResult.Busy)
	}
	r.reportLogin(t)
	t.src.recordSync(began, t.result.Import, t.err)
}

// reportLogin publishes what the round has learned about the account of a table.
func (r *round) reportLogin(t *tableSync) {
	var refusedLogin string
	if c := r.syncer.coordinator.Load(); c != nil && errors.Is(r.readResult.Err, source.ErrLoginRefused) {
		refusedLogin = loginHint(c.digestKey(), r.database.login)
	}
	t.src.recordAccount(refusedLogin, r.readResult.Advice)
}

// origin returns where a table has been read.
func (r *round) origin(t *tableSync) origin {
	return origin{Reader: r.service.Node().ID(), Host: t.outcome.Host}
}
