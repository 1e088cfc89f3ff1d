package sourcesync

import (
	"context"
	"errors"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/proxy/postcmd"
)

func (b *batch) read(ctx context.Context) {
	for _, t := range b.tables {
		t.src.beginRead()
		defer t.src.endRead()
	}
	if b.database == nil {
		b.readCommand(ctx)
	} else {
		b.readDatabase(ctx)
	}
}

func (b *batch) readCommand(ctx context.Context) {
	t := b.tables[0]
	start := time.Now()
	content, err := b.readAlone(ctx, t, t.rows, nil)
	b.readResult = source.RoundResult{Busy: time.Since(start)}
	if err != nil {
		t.err = ClassifyError(err)
		return
	}
	t.outcome.Reading = content
}

func (b *batch) readDatabase(ctx context.Context) {
	first := b.tables[0].src // The settings below are the same for all sources of a node.
	request := source.Round{
		Find:           PostmapFinder(postcmd.Commands(first.postfixConfigDir)),
		PostfixVersion: func() string { return b.syncer.postfixVersion.get(ctx) },
		Effort:         b.effort,
		Interval:       first.table.shortestInterval(),
		StatementLimit: b.database.lane.statementLimit(),
		UnreadSources:  b.unreadSources(),
		ComparingNodes: b.comparingNodes,
	}
	// The answer may take seconds while Postfix's configuration is being read, so all tables share it.
	foldsUTF8 := sync.OnceValue(func() bool { return b.service.AllRelaysFoldUTF8(ctx) })
	for _, t := range b.tables {
		table := b.roundTable(ctx, t)
		table.Source.FoldsUTF8 = !t.isFallback() && foldsUTF8()
		defer table.Source.Memory.Release()
		request.Tables = append(request.Tables, table)
	}

	result, err := runAbandonable(ctx, &b.syncer.reads, first.table.Table, func() (*source.RoundResult, error) {
		return new(b.database.reader.Read(ctx, request)), nil
	})
	if err != nil {
		b.readResult = source.RoundResult{Err: err}
		b.failAll(ClassifyError(err))
		return
	}
	b.readResult = *result
	for i, t := range b.tables {
		t.outcome = result.Outcomes[i]
		t.err = readError(request.Tables[i], t.outcome)
		b.chooseLane(t)
	}
}

// unreadSources returns the present entries of the database's sources that are not in the batch, by table.
func (b *batch) unreadSources() map[string]dict.Content {
	unread := map[string]dict.Content{}
	for _, src := range b.skipped {
		if table, exists := b.state.Table(src.table.Table); exists && src.table.Source.IsServer() {
			unread[src.table.Table] = storedEntries{Table: table.Permanent()}
		}
	}
	return unread
}

// storedEntries presents the entries of a raft table as a dict.Content.
type storedEntries struct {
	*packed.Table
}

func (e storedEntries) IsBlank() bool {
	return e.Len() == 0
}

// roundTable describes a table for the reader. The caller must release the memory of its source.
func (b *batch) roundTable(ctx context.Context, t *tableSync) source.RoundTable {
	table := source.RoundTable{Name: t.name(), Source: t.src.table.Source, Type: t.options.Type, Rows: t.rows}
	table.Source.Memory = b.newReservation(t)
	if !t.isFallback() {
		return table
	}

	table.Source.HasSecretValues = b.service.HasSecretValues(ctx, table.Source.FallbackFor())
	t.reported = t.copyProgress.takeReported()
	table.Reported = t.reported
	base := b.entriesBeforeUpdate(t)
	table.IsEdited = !t.copyProgress.matchesLastUpdate(base)
	if base != nil {
		table.Stored = base
	}
	return table
}

// newReservation returns the memory for reading the source of a table. The caller must release it.
func (b *batch) newReservation(t *tableSync) *budget.Reservation {
	node := b.service.Node()
	node.Memory = b.syncer.config.Budget.NewReservation("")
	if !t.options.DryRun {
		node.EvictVersionsOnShortage(t.name())
	}
	return node.Memory
}

// readError returns why a table could not be read, or nil.
func readError(table source.RoundTable, outcome source.Outcome) error {
	if refusal := table.Source.Memory.Err(); refusal != nil {
		return api.Classify(refusal)
	}
	switch {
	case outcome.Err == nil:
		return nil
	case errors.Is(outcome.Err, budget.ErrExhausted):
		return api.Classify(outcome.Err) // A step of the read has had a reservation of its own.
	case errors.Is(outcome.Err, source.ErrLoginRefused):
		return api.Errorf(api.Retry, "%v", outcome.Err).
			Advise("to avoid a lockout, a refused login is repeated only once an hour; "+
				"correct the table's file or the account; to try again now, run: postraft source sync %s", table.Name)
	case errors.Is(outcome.Err, source.ErrWrites):
		return api.Errorf(api.Config, "%v", outcome.Err).
			Advise("leave the table on its server, or add a dump_query that only reads to its file")
	default:
		return ClassifyError(outcome.Err)
	}
}
