package service

import (
	"context"
	"fmt"
	"io"

	"postraft/fsm"
	"postraft/ops/internal/auth"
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
	return result, nil
}

// SaveSnapshot writes a snapshot of all tables to w.
func (s *Session) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return s.node.SaveSnapshot(ctx, w)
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
