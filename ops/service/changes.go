package service

import (
	"context"
	"errors"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// The methods in this file add something to Submit for the operations that need little else. Keys are taken as they are; see FoldKey.

// Batch makes all edits or none. If a condition does not hold, the error has the kind api.Changed.
func (s *Session) Batch(ctx context.Context, edits []tables.Edit, opts WriteOptions) (Result, error) {
	result, err := s.Submit(ctx, &tables.EditEntries{Edits: edits}, opts)
	if errors.Is(err, opresult.ErrChanged) {
		return Result{}, api.ReasonConditionFailed.Errorf("precondition failed: %v", err)
	}
	return result, err
}

// UndoEntry reverts one change of an entry, and reports that change in Result.Reverted.
func (s *Session) UndoEntry(ctx context.Context, op tables.UndoEntry, opts WriteOptions) (Result, error) {
	result, err := s.Submit(ctx, &op, opts)
	if errors.Is(err, opresult.ErrNoChange) {
		return Result{}, api.Classify(err).About(api.Subject{Table: op.Table})
	}
	return result, explainUndoConflict(err)
}

// Undo reverts a whole change atomically, and reports it in Result.Undone. The caller must have the
// right to change all of it.
func (s *Session) Undo(ctx context.Context, op tables.UndoChange, opts WriteOptions) (Result, error) {
	op.Guard = s.undoGuard(newSubmission(&op, opts), op.Index)
	result, err := s.Submit(ctx, &op, opts)
	return result, explainUndoConflict(err)
}

// explainUndoConflict gives the reason to an error about an entry that was modified after the change to
// undo. It returns other errors, and nil, unchanged.
func explainUndoConflict(err error) error {
	if errors.Is(err, opresult.ErrChanged) {
		return api.Classify(err).Because(api.ReasonUndoConflict)
	}
	return err
}

// AlterTable creates, configures, renames or drops a table; see tables.AlterTable. A source or a watched file owns only the entries, and so
// does not prevent that. The exception is the removal of a table that its watcher would create again at once.
func (s *Session) AlterTable(ctx context.Context, command fsm.Body, opts WriteOptions) (Result, error) {
	if !s.service.wouldWatcherRevert(command) {
		opts.OverrideSource = true
	}
	return s.Submit(ctx, &tables.AlterTable{Command: command, Force: opts.AcceptProblems}, opts)
}
