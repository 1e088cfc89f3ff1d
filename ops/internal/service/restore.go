package service

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/tables"
)

// RestoreTable restores the content that a table had at a raft index, and reports the counts in Result.Import. A dry run is possible
// for a table with a source too.
func (s *Session) RestoreTable(ctx context.Context, table string, index uint64, opts WriteOptions) (Result, error) {
	opts.OverrideSource = opts.OverrideSource || opts.DryRun
	return s.Submit(ctx, &tables.RestoreTable{Table: table, Index: index}, opts)
}

// RestoreSnapshot atomically restores the named tables from a snapshot file. Without names it restores all, and drops the tables that
// the snapshot does not have. Result.Tables lists the restored tables, and Result.Restored has the counts.
//
// Restoring all tables is the last resort after a disaster, so it goes ahead even if sources will
// overwrite some of them. Result.Warnings then names those.
func (s *Session) RestoreSnapshot(ctx context.Context, snapshot io.Reader, names []string, opts WriteOptions) (Result, error) {
	isForced := opts.OverrideSource && len(names) > 0 && !opts.DryRun
	opts.OverrideSource = opts.OverrideSource || len(names) == 0 || opts.DryRun
	op := &tables.LoadSnapshot{Snapshot: snapshot, Tables: names, Memory: s.Memory()}
	result, err := s.Submit(ctx, op, opts)
	if err != nil {
		return Result{}, err
	}

	result.Tables = op.Restored()
	// The usual warnings speak of the next sync or the next change of the file, but these do not wait after a restore.
	result.Warnings = slices.DeleteFunc(result.Warnings, func(warning api.Warning) bool { return warning.Kind == api.WarnWatchedFile })
	for _, table := range result.Tables {
		result.Warnings = append(result.Warnings, s.service.reimportWarnings(table)...)
		if !isForced {
			result.Warnings = append(result.Warnings, s.service.resyncWarnings(table)...)
		}
	}
	if !opts.DryRun {
		result.Warnings = append(result.Warnings, s.service.rememberSources(op.Sources())...)
	}
	return result, nil
}

// reimportWarnings warns if a watched file will replace the entries that a snapshot has given a table.
func (s *Service) reimportWarnings(table string) []api.Warning {
	files := s.watchedFilesOf(table)
	if files == "" {
		return nil
	}
	return []api.Warning{{
		Kind:  api.WarnWatchedFile,
		Table: table,
		Text:  fmt.Sprintf("table %s is imported from the file %s, which replaces the restored entries at once", table, files),
	}}
}

// resyncWarnings warns if a source will replace the entries that a snapshot has given a table.
func (s *Service) resyncWarnings(table string) []api.Warning {
	source, ok := s.sources.SourceOf(table)
	if !ok {
		return nil
	}
	return []api.Warning{{
		Kind:  api.WarnSourceOwned,
		Table: table,
		Text:  fmt.Sprintf("table %s is synchronized from %s, which replaces the restored entries at once", table, source.Source),
	}}
}

// rememberSources keeps restored tables from freezing unnoticed in a cluster that lacks their sources. It returns a warning for each.
func (s *Service) rememberSources(sources map[string]string) []api.Warning {
	var warnings []api.Warning
	for _, table := range slices.Sorted(maps.Keys(sources)) {
		if !s.sources.Remember(table, sources[table]) {
			continue
		}
		warnings = append(warnings, api.Warning{
			Kind:  api.WarnSourceOwned,
			Table: table,
			Text: fmt.Sprintf("table %s was synchronized from %s, and is stale until a node defines its source again; "+
				"to keep the table without a source, run: postraft source forget %[1]s", table, sources[table]),
		})
	}
	return warnings
}

// SaveSnapshot writes a snapshot of all tables to w, with the names of their sources.
func (s *Service) SaveSnapshot(_ context.Context, w io.Writer) error {
	state, err := s.node.State()
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return fsm.WriteSnapshotWithSources(w, state, s.node.SnapshotHeader(), s.sources.Registered())
}

// SaveSnapshot writes a snapshot of all tables to w.
func (s *Session) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return s.service.SaveSnapshot(ctx, w)
}

// SaveFormat0Snapshot writes a snapshot in the format of the versions before 1.0. It includes every
// write that was acknowledged before the call.
func (s *Session) SaveFormat0Snapshot(ctx context.Context, w io.Writer) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	if err := s.node.Barrier(ctx); err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	state, err := s.node.State()
	if err != nil {
		return err
	}
	return fsm.WriteFormat0(w, state, s.node.SnapshotHeader())
}

// AlterTable creates, configures, renames or drops a table; see tables.AlterTable. A source does not
// prevent that, because it only owns the entries.
func (s *Session) AlterTable(ctx context.Context, command fsm.Body, opts WriteOptions) (Result, error) {
	opts.OverrideSource = true
	return s.Submit(ctx, &tables.AlterTable{Command: command, Force: opts.AcceptProblems}, opts)
}
