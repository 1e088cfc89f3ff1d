package service

import (
	"context"
	"fmt"
	"io"

	"postraft/fsm"
	"postraft/ops/tables"
)

// A RestoreRequest asks to restore the content that a table had at a raft index.
type RestoreRequest struct {
	Table          string
	Index          uint64
	DryRun         bool
	OverrideSource bool // see Change; a dry run does not need it
}

// RestoreTable restores a previous version of a table, and reports the counts in Result.Import.
func (s *Session) RestoreTable(ctx context.Context, req RestoreRequest) (Result, error) {
	return s.Submit(ctx, Change{
		Op:             &tables.RestoreTable{Table: req.Table, Index: req.Index},
		DryRun:         req.DryRun,
		OverrideSource: req.OverrideSource || req.DryRun,
	})
}

// A SnapshotRequest asks to restore tables from a snapshot file.
type SnapshotRequest struct {
	Snapshot io.Reader

	// Tables names the tables to restore. Empty means all, and drops the tables that the snapshot
	// does not have.
	Tables []string

	DryRun         bool
	OverrideSource bool // see Change; only needed for named tables, and not for a dry run
}

// RestoreSnapshot restores tables atomically. Result.Tables lists the restored tables, and
// Result.Restored has the counts.
//
// Restoring all tables is the last resort after a disaster, so it goes ahead even if sources will
// overwrite some of them. Result.Warnings then names those.
func (s *Session) RestoreSnapshot(ctx context.Context, req SnapshotRequest) (Result, error) {
	restoresAll := len(req.Tables) == 0
	op := &tables.LoadSnapshot{
		Snapshot: req.Snapshot,
		Tables:   req.Tables,
		Memory:   s.Memory(),
	}
	result, err := s.Submit(ctx, Change{
		Op:             op,
		DryRun:         req.DryRun,
		OverrideSource: req.OverrideSource || req.DryRun || restoresAll,
	})
	if err != nil {
		return Result{}, err
	}

	result.Tables = op.Restored()
	if restoresAll || req.DryRun {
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
	if err := s.Require(OperatorOnly, ""); err != nil {
		return err
	}
	return s.node.SaveSnapshot(ctx, w)
}

// SaveFormat0Snapshot writes a snapshot in the format of the versions before 1.0. It includes every
// write that was acknowledged before the call.
func (s *Session) SaveFormat0Snapshot(ctx context.Context, w io.Writer) error {
	if err := s.Require(OperatorOnly, ""); err != nil {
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
func (s *Session) AlterTable(ctx context.Context, command fsm.Body) (Result, error) {
	return s.Submit(ctx, Change{
		Op:             &tables.AlterTable{Command: command},
		OverrideSource: true,
	})
}
