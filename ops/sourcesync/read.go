package sourcesync

import (
	"context"
	"errors"
	"time"

	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// This file has the first step of a round, which sets the outcome or the error of each table.

func (r *round) readCommand(ctx context.Context) {
	t := r.tables[0]
	start := time.Now()
	content, err := r.syncer.read(ctx, t.src, t.options.Type, t.rows, nil)
	r.readResult = source.RoundResult{Busy: time.Since(start)}
	if err != nil {
		t.err = ClassifyError(err)
		return
	}
	t.outcome.Reading = content
}

func (r *round) readDatabase(ctx context.Context) {
	first := r.tables[0].src // The settings below are the same for all sources of a node.
	request := source.Round{
		Find:     PostmapFinder(postcmd.Commands(first.postfixConfigDir)),
		Effort:   r.effort,
		Interval: first.table.shortestInterval(),
	}
	for _, t := range r.tables {
		table := r.roundTable(ctx, t)
		defer table.Source.Memory.Release()
		request.Tables = append(request.Tables, table)
	}

	result, err := runAbandonable(ctx, &r.syncer.reads, first.table.Table, func() (*source.RoundResult, error) {
		return new(r.database.reader.Read(ctx, request)), nil
	})
	if err != nil {
		r.readResult = source.RoundResult{Err: err}
		r.failAll(ClassifyError(err))
		return
	}
	r.readResult = *result
	for i, t := range r.tables {
		t.outcome = result.Outcomes[i]
		t.err = readError(request.Tables[i], t.outcome)
	}
}

// roundTable describes a table for the reader. The caller must release the memory of its source.
func (r *round) roundTable(ctx context.Context, t *tableSync) source.RoundTable {
	table := source.RoundTable{Name: t.name(), Source: t.src.table.Source, Type: t.options.Type, Rows: t.rows}
	table.Source.Memory = r.syncer.config.Budget.NewReservation("")
	if !t.isFallback() {
		return table
	}

	table.Source.HasSecretValues = r.service.HasSecretValues(ctx, table.Source.FallbackFor())
	t.reported = t.src.fallbackState.takeReported()
	table.Reported = t.reported
	base := r.entriesBeforeUpdate(t)
	table.IsEdited = !t.src.fallbackState.isResult(base)
	if base != nil {
		table.Stored = base
	}
	return table
}

// readError returns why a table could not be read, or nil.
func readError(table source.RoundTable, outcome source.Outcome) error {
	if refusal := table.Source.Memory.Err(); refusal != nil {
		return api.Classify(refusal)
	}
	if errors.Is(outcome.Err, source.ErrLoginRefused) {
		return api.Errorf(api.Retry, "%v", outcome.Err).
			Advise("so that the account is not locked, this login is repeated only once an hour; "+
				"correct it in the table's file, or correct the account and run: postraft source sync %s", table.Name)
	}
	if outcome.Err != nil {
		return ClassifyError(outcome.Err)
	}
	return nil
}
