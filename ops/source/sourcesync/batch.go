package sourcesync

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// runOnce takes the steps of a batch. Each adds its findings to the syncState of a table, and reads only those of the earlier steps:
//
//  1. read reads all tables in one round of a source.Reader, so that they show one moment of the database (read.go).
//  2. prepare decides what each table may lose (deletions.go), and which entries to import (sync.go, fallback.go).
//  3. withdrawChangedKeys makes a copy that stays behind answer RETRY for the keys that have changed (fallback.go).
//  4. commit imports the entries of all tables as one change (commit.go).

// maxSyncAttempts is how often a batch is made if other syncs of its tables keep finishing during the read.
const maxSyncAttempts = 3

// A batch is one sync of some tables.
type batch struct {
	syncer   *Syncer
	service  *service.Service
	database *databaseReader // nil for a command
	effort   source.Effort

	comparingNodes int // see source.Round

	tables  []*tableSync
	skipped []*trackedSource // the other tables of the database, which are not due, or are read on another connection

	state      *fsm.State // before the read
	readResult source.RoundResult
}

// A tableSync is the part of one table in a batch.
type tableSync struct {
	src     *trackedSource
	options tables.ImportOptions
	rows    *atomic.Int64 // counts the rows that are read

	copyProgress *copyProgress // of a fallback copy; that of src, unless the batch is a comparison

	syncState
}

// A syncState has what the steps of a batch find out about a table. A repeated batch starts with the zero value.
type syncState struct {
	// err is set by the first step that fails. Later steps then leave the table alone, except that a fallback copy may have keys withdrawn.
	err   error
	phase phase // in which err has occurred

	readState
	preparedState

	result service.Result // step 4 sets it, unless the table stays as it is
}

// A readState is the result of step 1.
type readState struct {
	outcome   source.Outcome
	isTooSlow bool     // the query has held up the others, and is about to be repeated on the connection for slow tables
	reported  []string // the keys for which relays have found the copy to differ from the database
}

// A preparedState is the result of step 2.
type preparedState struct {
	isPrepared bool // step 1 has succeeded, so that there has been a step 2
	mayDelete  deletionVerdict

	entries      iter.Seq2[[]byte, []byte] // to import; nil if the table stays as it is; step 3 may replace them
	counts       tables.ImportResult       // what that import changes
	changedKeys  []string                  // the keys that the database has added or changed
	exceedsLimit bool                      // the import of a source removes more than its max-removal allows

	heldDeletions error // why the entries include some that the source has deleted; the sync fails with it after its commit

	mayLag     bool       // the table was read by another node, or from another host, which may be a lagging replica
	lineage    *lineage   // which nodes and hosts have delivered its keys; a dry run does not store it
	keepReason keepReason // why a fallback copy keeps its previous answers, if it does
}

func newTableSync(src *trackedSource, options tables.ImportOptions) *tableSync {
	return &tableSync{src: src, options: options, rows: new(atomic.Int64), copyProgress: &src.copyProgress}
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

	isConflict := func(t *tableSync) bool { return errors.Is(t.err, opresult.ErrChanged) }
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

// failBeforeRead ends a batch for which this node is not ready, for example because it is behind the cluster.
func (b *batch) failBeforeRead(err error) {
	for _, t := range b.tables {
		t.err = err
		t.phase = beforeRead
	}
}

// runOnce makes one attempt, which does not depend on an earlier one.
func (b *batch) runOnce(ctx context.Context) {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	for _, t := range b.tables {
		t.syncState = syncState{}
	}
	if err := b.clearTemporaryValues(ctx); err != nil {
		b.failBeforeRead(err)
		return
	}
	if err := b.loadState(ctx); err != nil {
		b.failBeforeRead(err)
		return
	}

	b.readAndRecheckIfEmpty(ctx)
	b.prepare(ctx)
	withdrawn := b.withdrawChangedKeys()
	b.commit(ctx, slices.Concat(b.tables, withdrawn))
	for _, t := range b.tables {
		b.rememberForNextSync(t)
		if t.err == nil && t.heldDeletions != nil {
			t.err = t.heldDeletions
			t.phase = atSource
		}
	}
}

// withTimeout returns the context for one attempt, which may take as long as the most patient table allows.
func (b *batch) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	mostPatient := slices.MaxFunc(b.tables, func(x, y *tableSync) int { return cmp.Compare(x.src.table.Every, y.src.table.Every) })
	return mostPatient.src.table.withSyncTimeout(ctx)
}

// readAndRecheckIfEmpty is step 1. It reads again, with the large tables, if those decide whether a table counts as emptied.
func (b *batch) readAndRecheckIfEmpty(ctx context.Context) {
	b.read(ctx)
	if b.effort == source.WhatIsDue && b.mayOverlookEmptyDatabase(ctx) {
		b.discardRead()
		b.effort = source.AllTables
		b.read(ctx)
	}
}

// discardRead undoes step 1.
func (b *batch) discardRead() {
	for _, t := range b.tables {
		t.copyProgress.discardUpdate(t.reported)
		t.syncState = syncState{}
	}
}

// readTables returns the tables that have not failed so far.
func (b *batch) readTables() []*tableSync {
	return slices.DeleteFunc(slices.Clone(b.tables), func(t *tableSync) bool { return t.err != nil })
}

// prepare sets either the entries or the error of each table that has been read. It sets neither for a table that stays as it is.
func (b *batch) prepare(ctx context.Context) {
	read := b.readTables()

	// All verdicts come first, because each depends on the other tables as they were read.
	for _, t := range read {
		t.isPrepared = true
		t.mayDelete = b.deletionCaseOf(ctx, t).verdict()
	}
	for _, t := range read {
		if t.isFallback() {
			t.err = b.prepareFallback(t)
		} else {
			t.err = b.prepareSource(ctx, t)
		}
		if t.err == nil {
			t.phase = committing
		}
	}
}

// clearTemporaryValues ends the values with an expiry in the fallback copies. A copy must have only the database's answers, but stored
// data may still have such values.
func (b *batch) clearTemporaryValues(ctx context.Context) error {
	for _, t := range b.tables {
		if !t.isFallback() || t.options.DryRun {
			continue
		}
		if err := b.service.EndTemporaryValues(ctx, t.name()); err != nil {
			return err
		}
	}
	return nil
}

// loadState sets b.state, the version of the tables on which the batch builds. A key that somebody writes after it keeps that value,
// because the database may have been read before it got the same change.
func (b *batch) loadState(ctx context.Context) (err error) {
	node := b.service.Node()
	for _, t := range b.tables {
		t.options.Type = node.TypeOf(t.name(), t.src.table.Type)
		if t.options.NewVersion { // A requested sync must see all that was committed before the request.
			if err := node.Barrier(ctx); err != nil {
				return err
			}
		}
	}
	b.state, err = node.State()
	return err
}

// origin returns where a table has been read.
func (b *batch) origin(t *tableSync) origin {
	return origin{Reader: b.service.Node().ID(), Host: t.outcome.Host}
}
