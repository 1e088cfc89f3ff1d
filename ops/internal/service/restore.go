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
	onlyWarns := len(names) == 0 || opts.DryRun
	opts.OverrideSource = opts.OverrideSource || onlyWarns
	op := &tables.LoadSnapshot{Snapshot: snapshot, Tables: names, Memory: s.Memory()}
	result, err := s.Submit(ctx, op, opts)
	if err != nil {
		return Result{}, err
	}

	result.Tables = op.Restored()
	if onlyWarns {
		for _, table := range result.Tables {
			if warning, ok := s.service.sourceWarning(table); ok {
				result.Warnings = append(result.Warnings, warning)
			}
		}
	}
	if !opts.DryRun {
		result.Warnings = append(result.Warnings, s.service.rememberSources(op.Sources())...)
	}
	return result, nil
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
