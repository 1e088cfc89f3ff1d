package sourcesync

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"postraft/dict/budget"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
	"postraft/proxy"
)

// The sources and fallback copies of one database are synchronized together, in rounds. The output of a command has a round of its own.
//
//  1. Read all tables from one snapshot of the database; see source.Reader.
//  2. Guard each table against mass deletion, and against a replica that lags (sync.go, fallback.go).
//  3. Withdraw the keys that have changed from each copy that stays behind, so that it answers RETRY instead of an older moment.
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
	resting []*ownSource // the other tables of the database, which wait for their next attempt

	state  *fsm.State // before the read
	result source.RoundResult
}

// A tableSync is the part of one table in a round.
type tableSync struct {
	own     *ownSource
	options tables.ImportOptions
	rows    *atomic.Int64

	tableOutcome
}

// A tableOutcome is what one attempt of a round has made of a table.
type tableOutcome struct {
	read     source.Outcome
	memory   *budget.Reservation
	reported []string

	entries iter.Seq2[[]byte, []byte] // to import; nil if the table stays as it is
	counts  tables.ImportResult       // what that import changes
	keys    []string                  // the keys that the database has added or changed
	lineage *lineage                  // after the sync; nil if it stays as it is
	mayLag  bool                      // the read comes from another origin than the table

	isLossRefused bool // see ownSource.isLossRefused
	isBehind      bool // a copy keeps its previous answers, although the sync has not failed

	result service.Result
	err    error
}

func newTableSync(own *ownSource, options tables.ImportOptions) *tableSync {
	return &tableSync{own: own, options: options, rows: new(atomic.Int64)}
}

func (t *tableSync) name() string {
	return t.own.table.Table
}

func (t *tableSync) isCopy() bool {
	return t.own.table.Source.IsFallback()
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
		r.attempt(ctx)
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

func (r *round) attempt(ctx context.Context) {
	ctx, cancel := r.tables[0].own.table.withSyncTimeout(ctx)
	defer cancel()
	for _, t := range r.tables {
		t.tableOutcome = tableOutcome{}
	}
	if err := r.loadState(ctx); err != nil {
		r.failAll(err)
		return
	}

	r.read(ctx)
	for _, t := range r.tables {
		if t.err == nil && !t.isCopy() {
			t.err = r.prepareSource(ctx, t)
		}
	}
	r.prepareCopies()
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

// loadState sets r.state. A write that follows this state is not undone, because the database may have been read before it got the same
// change.
func (r *round) loadState(ctx context.Context) (err error) {
	node := r.service.Node()
	for _, t := range r.tables {
		t.options.Type = node.TypeOf(t.name(), t.own.table.Type)
		if t.isCopy() && !t.options.DryRun {
			if err := r.service.EndTemporaryValues(ctx, t.name()); err != nil {
				return err
			}
		}
		if t.options.NewVersion {
			if err := node.Barrier(ctx); err != nil {
				return err
			}
		}
	}
	r.state, err = node.State()
	return err
}

// read sets the outcome of the read for each table, or its error.
func (r *round) read(ctx context.Context) {
	first := r.tables[0]
	if r.database == nil {
		start := time.Now()
		first.read.Reading, first.err = r.syncer.read(ctx, first.own, first.options.Type, first.rows, nil)
		r.result = source.RoundResult{Busy: time.Since(start)}
		if first.err != nil {
			first.err = ClassifyError(first.err)
		}
		return
	}

	request := source.Round{
		Find:     PostmapFinder(proxy.Commands(first.own.postfixConfigDir)),
		Effort:   r.effort,
		Interval: first.own.table.shortestInterval(),
	}
	for _, t := range r.tables {
		t.memory = r.syncer.config.Budget.NewReservation("")
		defer t.memory.Release()
		request.Tables = append(request.Tables, r.roundTable(ctx, t))
	}
	result, err := runAbandonable(ctx, &r.syncer.reads, first.name(), func() (*source.RoundResult, error) {
		return new(r.database.reader.Read(ctx, request)), nil
	})
	if err != nil {
		r.result = source.RoundResult{Err: err}
		r.failAll(ClassifyError(err))
		return
	}

	r.result = *result
	for i, t := range r.tables {
		t.read = result.Outcomes[i]
		if refusal := t.memory.Err(); refusal != nil {
			t.err = api.Classify(refusal)
		} else if errors.Is(t.read.Err, source.ErrLoginRefused) {
			t.err = api.Errorf(api.Retry, "%v", t.read.Err).Advise("so that the account is not locked, this login is repeated only once an hour; "+
				"correct it in the table's file, or correct the account and run: postraft source sync %s", t.name())
		} else if t.read.Err != nil {
			t.err = ClassifyError(t.read.Err)
		}
	}
}

func (r *round) roundTable(ctx context.Context, t *tableSync) source.RoundTable {
	table := source.RoundTable{Name: t.name(), Source: t.own.table.Source, Type: t.options.Type, Rows: t.rows}
	table.Source.Memory = t.memory
	if !t.isCopy() {
		return table
	}

	table.Source.HasSecretValues = r.service.HasSecretValues(ctx, table.Source.FallbackFor())
	t.reported = t.own.copy.takeReported()
	table.Reported = t.reported
	base := r.baseOf(t)
	table.IsEdited = !t.own.copy.isResult(base)
	if base != nil {
		table.Stored = base
	}
	return table
}

// conclude stores what the next sync of a table must know of this one.
func (r *round) conclude(t *tableSync) {
	if t.isCopy() {
		r.concludeCopy(t)
	}
	if t.options.DryRun {
		return
	}
	if t.err == nil || t.isLossRefused {
		t.own.setLossRefused(t.isLossRefused)
	}
	if t.err != nil {
		return
	}
	if t.lineage != nil {
		r.syncer.lineages.store(t.name(), *t.lineage)
	}
	if !t.isCopy() {
		r.recordLoss(t)
	}
}

// report publishes the outcome of a table's scheduled sync.
func (r *round) report(t *tableSync, began attempt) {
	isFilling := func(t *tableSync) bool { return t.read.Update != nil && !t.read.Update.IsFinished }
	if t.err == nil && !slices.ContainsFunc(r.tables, isFilling) {
		t.own.recordRead(r.result.Busy)
	}
	r.reportLogin(t)
	t.own.recordSync(began, t.result.Import, t.err)
}

// reportLogin publishes what the round has learned about the account of a table.
func (r *round) reportLogin(t *tableSync) {
	var refusedLogin string
	if c := r.syncer.coordinator.Load(); c != nil && errors.Is(r.result.Err, source.ErrLoginRefused) {
		refusedLogin = loginHint(c.digestKey(), r.database.login)
	}
	t.own.recordAccount(refusedLogin, r.result.Advice)
}

// origin returns where a table has been read.
func (r *round) origin(t *tableSync) origin {
	return origin{Reader: r.service.Node().ID(), Host: t.read.Host}
}
