package sourcesync

import (
	"cmp"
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

// A batch is one sync of the sources and fallback copies of a database that are due together. The output of a command has a batch of its own.
//
//  1. Read its tables in one round of a source.Reader, so that they show one moment of the database (read.go).
//  2. Guard each table against mass deletion, and against a replica that lags (sync.go, fallback.go).
//  3. Withdraw the keys that have changed from each copy that stays behind, so that it answers RETRY for them (withdraw.go).
//  4. Commit all tables as one change (commit.go).

const (
	// minSyncTimeout limits one batch. A table with a longer interval gets that interval instead.
	minSyncTimeout = 2 * time.Minute

	// maxSyncAttempts is how often a batch is made if other syncs of its tables keep finishing during the read.
	maxSyncAttempts = 3
)

// A batch is one sync of some tables.
type batch struct {
	syncer   *Syncer
	service  *service.Service
	database *databaseReader // nil for a command
	effort   source.Effort

	tables  []*tableSync
	skipped []*trackedSource // the other tables of the database, which are not due, or are in the other lane

	state      *fsm.State // before the read
	readResult source.RoundResult
}

// A tableSync is the part of one table in a batch.
type tableSync struct {
	src     *trackedSource
	options tables.ImportOptions
	rows    *atomic.Int64 // counts the rows that are read

	syncState
}

// A syncState has what the steps of a batch find out about a table. A repeated batch starts with the zero value.
type syncState struct {
	// err is set by the first step that fails. Later steps then leave the table alone, except that a fallback copy may have keys withdrawn.
	err error

	// Step 1 sets these.
	outcome   source.Outcome
	isTooSlow bool     // the table has left the quick lane, so its sync is about to be repeated; see lanes.go
	reported  []string // the keys that a fallback copy has taken from the relays' reports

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
func (b *batch) run(ctx context.Context) {
	unlock, err := b.database.lock(ctx)
	if err != nil {
		b.failAll(err)
		return
	}
	defer unlock()

	isConflict := func(t *tableSync) bool { return errors.Is(t.err, tables.ErrChanged) }
	for range maxSyncAttempts {
		b.runOnce(ctx)
		if !slices.ContainsFunc(b.tables, isConflict) {
			return
		}
	}
	for _, t := range b.tables {
		if isConflict(t) {
			t.err = api.Errorf(api.Retry, "the table was modified concurrently during each of %d sync attempts", maxSyncAttempts).
				Advise("to see by whom, run: postraft history %s", t.name())
		}
	}
}

func (b *batch) failAll(err error) {
	for _, t := range b.tables {
		t.err = err
	}
}

func (b *batch) runOnce(ctx context.Context) {
	mostPatient := slices.MaxFunc(b.tables, func(x, y *tableSync) int { return cmp.Compare(x.src.table.Every, y.src.table.Every) })
	ctx, cancel := mostPatient.src.table.withSyncTimeout(ctx)
	defer cancel()
	for _, t := range b.tables {
		t.syncState = syncState{}
	}
	if err := b.loadState(ctx); err != nil {
		b.failAll(err)
		return
	}

	if b.database == nil {
		b.readCommand(ctx)
	} else {
		b.readDatabase(ctx)
	}
	for _, t := range b.tables {
		if t.err == nil && !t.isFallback() {
			t.err = b.prepareSource(ctx, t)
		}
	}
	b.prepareFallbacks()
	b.commit(ctx)
	for _, t := range b.tables {
		b.conclude(t)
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

// loadState sets b.state, the version of the tables on which the batch builds. A key that somebody writes after it keeps that value,
// because the database may have been read before it got the same change.
func (b *batch) loadState(ctx context.Context) (err error) {
	node := b.service.Node()
	for _, t := range b.tables {
		t.options.Type = node.TypeOf(t.name(), t.src.table.Type)
		if t.isFallback() && !t.options.DryRun { // Release 1.4 has let tokens write temporary values into a fallback copy.
			if err := b.service.EndTemporaryValues(ctx, t.name()); err != nil {
				return err
			}
		}
		if t.options.NewVersion { // A requested sync must see all that was committed before the request.
			if err := node.Barrier(ctx); err != nil {
				return err
			}
		}
	}
	b.state, err = node.State()
	return err
}

// conclude stores what the next sync of a table must know of this one.
func (b *batch) conclude(t *tableSync) {
	if t.isFallback() {
		b.concludeFallback(t)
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
		b.syncer.lineages.store(t.name(), *t.lineage)
	}
	if !t.isFallback() {
		b.recordLoss(t)
	}
}

// report publishes the outcome of a table's scheduled sync.
func (b *batch) report(t *tableSync, began syncStart) {
	isFilling := func(t *tableSync) bool { return t.outcome.Update != nil && !t.outcome.Update.IsFinished }
	if t.err == nil && !slices.ContainsFunc(b.tables, isFilling) {
		t.src.recordRead(b.readResult.Busy)
	}
	b.reportLogin(t)
	t.src.recordSync(began, t.result.Import, t.err)
}

// reportLogin publishes what the batch has learned about the account of a table.
func (b *batch) reportLogin(t *tableSync) {
	var refusedLogin string
	if c := b.syncer.coordinator.Load(); c != nil && errors.Is(b.readResult.Err, source.ErrLoginRefused) {
		refusedLogin = loginHint(c.digestKey(), b.database.login)
	}
	t.src.recordAccount(refusedLogin, b.readResult.Advice)
}

// origin returns where a table has been read.
func (b *batch) origin(t *tableSync) origin {
	return origin{Reader: b.service.Node().ID(), Host: t.outcome.Host}
}
