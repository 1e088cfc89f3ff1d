package service

import (
	"cmp"
	"context"
	"io"
	"iter"
	"slices"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// The methods in this file change whole tables. Imports report their counts in Result.Import.

// An ImportRequest asks to replace the content of a table, or to merge entries into it.
type ImportRequest struct {
	Table   string
	Options tables.ImportOptions
	Format  tablefile.Options // for ParseText
	ReadAt  *fsm.State        // see tables.ImportTable
	WriteOptions
}

// NewImportRequest returns a request that is a dry run, or accepts problems, as the options of the import say.
func NewImportRequest(table string, opts tables.ImportOptions) ImportRequest {
	return ImportRequest{
		Table:        table,
		Options:      opts,
		WriteOptions: WriteOptions{DryRun: opts.DryRun, AcceptProblems: opts.Force},
	}
}

// Operation returns the import of the given entries.
func (req ImportRequest) Operation(entries iter.Seq2[[]byte, []byte]) *tables.ImportTable {
	return &tables.ImportTable{Table: req.Table, Options: req.Options, Entries: entries, ReadAt: req.ReadAt}
}

// ImportEntries imports entries, and logs the outcome. See tables.ImportTable for the requirements on
// the entries.
func (s *Session) ImportEntries(ctx context.Context, req ImportRequest, entries iter.Seq2[[]byte, []byte]) (Result, error) {
	op := req.Operation(entries)
	// A change that is not even admitted is the caller's mistake, not worth a warning in the log.
	if err := s.admit(newSubmission(op, req.WriteOptions)); err != nil {
		return Result{}, err
	}
	result, err := s.Submit(ctx, op, req.WriteOptions)
	s.service.LogImport(req, result.Import, err)
	return result, err
}

// A Text is parsed source text or CSV for a table.
type Text struct {
	tablefile.File
	Type string // the table type that it was parsed for
}

// ParseText reads the source text for an import. It is parsed for the type and the key folding that the
// table has, or that the request would give a new table.
func (s *Session) ParseText(ctx context.Context, req ImportRequest, r io.Reader) (Text, error) {
	// The text may be large, so a hopeless request is rejected before it is read.
	if err := s.admit(newSubmission(req.Operation(nil), req.WriteOptions)); err != nil {
		return Text{}, err
	}
	if !req.DryRun {
		s.node.EvictVersionsOnShortage(req.Table)
	}
	return s.parseText(ctx, req, r)
}

// DiffText returns what an import of a source text would change. Unlike a dry run, it needs only the
// right to read the table.
func (s *Session) DiffText(ctx context.Context, req ImportRequest, r io.Reader) (iter.Seq[fsm.Change], Text, error) {
	if err := s.Require(auth.ReadTable, req.Table); err != nil {
		return nil, Text{}, err
	}
	text, err := s.parseText(ctx, req, r)
	if err != nil {
		return nil, Text{}, err
	}
	changes, err := s.Diff(ctx, req.Table, text.All(), text.Annotations)
	return changes, text, err
}

func (s *Session) parseText(ctx context.Context, req ImportRequest, r io.Reader) (Text, error) {
	// The table may just have been created on another node.
	if err := s.Barrier(ctx); err != nil {
		return Text{}, err
	}

	if err := s.Memory().Reserve(BufferBytes); err != nil {
		return Text{}, err
	}

	format := dict.SourceOptions{
		NoUTF8: req.Options.TakesBytes(s.node.SettingsOf(req.Table)),
		Memory: s.Memory(),
		Clock:  s,
	}
	requestedType, format := format.ForType(req.Options.Type)
	typ := s.node.TypeOf(req.Table, requestedType)
	file, err := tablefile.Load(r, "", typ, format, req.Format)
	if refusal := s.Memory().Err(); refusal != nil {
		return Text{}, refusal
	}
	if err != nil {
		return Text{}, api.InvalidText(err)
	}
	return Text{File: file, Type: typ}, nil
}

// ImportText imports a text that ParseText has returned.
func (s *Session) ImportText(ctx context.Context, req ImportRequest, text Text) (Result, error) {
	req.Options.Type = text.Type
	req.Options.MayBeEmpty = !text.Content.IsBlank()
	req.Options.Annotations = text.Annotations
	return s.ImportEntries(ctx, req, text.Content.All())
}

// Import implements tables.Importer for watched files, which log their own outcome.
func (s *Session) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	req := NewImportRequest(table, opts)
	result, err := s.Submit(ctx, req.Operation(entries), req.WriteOptions)
	if err != nil {
		return tables.ImportResult{}, err
	}
	return result.ImportReport(), nil
}

// ImportReport returns the result of an import with the refusal of a dry run rendered for an operator.
func (r Result) ImportReport() tables.ImportResult {
	report := r.Import
	if r.Refusal != nil {
		report.Refused = api.ForOperator(r.Refusal).Error()
	}
	return report
}

// ApplyStep applies a step from another cluster to the local replica of its table.
func (s *Session) ApplyStep(ctx context.Context, req ImportRequest, step tables.Step) (Result, error) {
	result, err := s.Submit(ctx, &tables.ApplyStep{Table: req.Table, Options: req.Options, Step: step}, req.WriteOptions)
	// Other steps arrive several times per second.
	if err == nil && step.Whole {
		s.service.LogImport(req, result.Import, nil)
	}
	return result, err
}

// LogImport logs an import that has changed its table or has been refused.
func (s *Service) LogImport(req ImportRequest, result tables.ImportResult, err error) {
	way := cmp.Or(req.Options.Way, fsm.WayImport)
	logger := s.config.Logger.With("table", req.Table, "way", way.String())
	switch {
	case req.DryRun:
		// A preview changes nothing, and its caller sees any refusal at once.
	case api.HasKind(err, api.BadData), api.HasKind(err, api.Refused):
		logger.Warn("import refused", "err", err)
	case err == nil && result.Modified() > 0:
		logger.Info("table imported",
			"added", result.Added, "changed", result.Changed, "removed", result.Removed, "entries", result.Imported())
	}
}

// SyncSource synchronizes a table from its source now. It adds the number of rows read to rows as it
// goes, so that another goroutine can report the progress.
func (s *Session) SyncSource(ctx context.Context, table string, opts tables.ImportOptions, rows *atomic.Int64) (Result, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return Result{}, err
	}
	// A new version keeps older syncs, which may still be running on other nodes, from undoing this one.
	opts.NewVersion = true
	return s.service.config.Sources.Sync(ctx, s.service, table, opts, rows)
}

// SourceStates returns the state of all sources in the cluster.
func (s *Session) SourceStates(ctx context.Context) ([]api.SourceState, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return nil, err
	}
	return s.service.config.Sources.AskStates(ctx), nil
}

// ForgetSource ends a source that no node defines any more.
func (s *Session) ForgetSource(table string) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return s.service.config.Sources.Forget(table)
}

// SourceProblems returns the failing sources of the named tables, or of all.
func (s *Session) SourceProblems(names []string) api.Problems {
	var problems api.Problems
	for _, problem := range s.service.config.Sources.Problems() {
		isAsked := len(names) == 0 || slices.Contains(names, problem.Table)
		if !isAsked || s.rights.IsRestricted() && !s.rights.CanSeeTable(problem.Table) {
			continue
		}
		if s.rights.IsRestricted() {
			// The cause may quote entries and name servers.
			problem.Message = "the table is not synchronized with its source"
			problem.Hint = "tell an administrator"
		}
		problems = append(problems, problem)
	}
	return problems
}
