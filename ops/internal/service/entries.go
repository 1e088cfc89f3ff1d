package service

import (
	"context"
	"errors"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// The methods in this file change single entries or small sets of them. Each builds a Change and
// submits it. Keys are taken as they are; see FoldKey.

// An EntryRequest asks to write or delete one entry.
type EntryRequest struct {
	Table string
	Key   []byte
	Value []byte // nil deletes the entry
	tables.Details

	// Accept is the precondition. It is called with the current value, or with nil if there is no
	// entry. Nil makes the change unconditional.
	Accept func(current []byte) bool
	If     fsm.Condition // see tables.WriteEntry

	// These are passed on to the Change.
	DryRun         bool
	OverrideSource bool
	AcceptProblems bool
}

// WriteEntry writes or deletes one entry. After a deletion, Result.Found reports whether the entry
// existed. If the precondition does not hold, the error has the kind api.Changed.
func (s *Session) WriteEntry(ctx context.Context, req EntryRequest) (Result, error) {
	return s.Submit(ctx, Change{
		Op: &tables.WriteEntry{
			Table:   req.Table,
			Key:     req.Key,
			Value:   req.Value,
			Details: req.Details,
			Accept:  req.Accept,
			If:      req.If,
		},
		DryRun:         req.DryRun,
		AcceptProblems: req.AcceptProblems,
		OverrideSource: req.OverrideSource,
	})
}

// A BatchRequest asks to change entries of several tables atomically.
type BatchRequest struct {
	Edits []tables.Edit

	// These are passed on to the Change.
	DryRun         bool
	OverrideSource bool
	AcceptProblems bool
	IfPreview      string
}

// Batch makes all edits or none. If a condition does not hold, the error has the kind api.Changed.
func (s *Session) Batch(ctx context.Context, req BatchRequest) (Result, error) {
	result, err := s.Submit(ctx, Change{
		Op:             &tables.EditEntries{Edits: req.Edits},
		IfPreview:      req.IfPreview,
		DryRun:         req.DryRun,
		AcceptProblems: req.AcceptProblems,
		OverrideSource: req.OverrideSource,
	})
	if errors.Is(err, tables.ErrChanged) {
		return Result{}, api.Errorf(api.Changed, "precondition failed: %v", err).Because(api.ReasonConditionFailed)
	}
	return result, err
}

// A ReplaceRequest asks to replace or remove a recipient in all aliases that the caller may change.
type ReplaceRequest struct {
	tables.Replacement

	// Roles, if not nil, excludes the tables that main.cf uses for something other than aliases.
	Roles *Roles

	// KeepsPolicy applies the policy of the tables for problems despite Force.
	KeepsPolicy bool
}

// Replace carries out a replacement atomically, and reports it in Result.Replaced. Tables that come
// from a source or a watched file are skipped, unless the request names them.
func (s *Session) Replace(ctx context.Context, req ReplaceRequest) (Result, error) {
	if err := s.requireReadable(req.Tables...); err != nil {
		return Result{}, err
	}
	return s.Submit(ctx, Change{
		Op: &tables.ReplaceRecipient{
			Request:    req.Replacement,
			Sees:       s.canSeeKey,
			SkipReason: func(table string) string { return s.replaceSkipReason(req, table) },
		},
		DryRun:         req.DryRun,
		OverrideSource: req.Force,
		AcceptProblems: req.Force && !req.KeepsPolicy,
	})
}

// replaceSkipReason returns why a replacement leaves a table unchanged, or "" if it does not.
func (s *Session) replaceSkipReason(req ReplaceRequest, table string) string {
	if !slices.Contains(req.Tables, table) {
		if _, ok := s.service.sourceWarning(table); ok {
			return "the table is synchronized from a source; change the address there"
		}
		if _, ok := s.service.watchedFileWarning(table); ok {
			return "the table is imported from a watched file; change the address there"
		}
	}
	if req.Roles != nil && req.Roles.IsConfigured(table) && !req.Roles.Of(table).HoldsRecipientLists() {
		return "Postfix does not use this table for aliases"
	}
	return ""
}

// An UndoEntryRequest asks to revert one change of one entry.
type UndoEntryRequest struct {
	Table string
	Key   []byte
	Index uint64 // of the change; 0 means the newest change of the key

	// These are passed on to the Change.
	DryRun         bool
	OverrideSource bool
	AcceptProblems bool
	IfPreview      string
}

// UndoEntry reverts one change of an entry, and reports that change in Result.Reverted.
func (s *Session) UndoEntry(ctx context.Context, req UndoEntryRequest) (Result, error) {
	result, err := s.Submit(ctx, Change{
		Op:             &tables.UndoEntry{Table: req.Table, Key: req.Key, Index: req.Index},
		IfPreview:      req.IfPreview,
		DryRun:         req.DryRun,
		AcceptProblems: req.AcceptProblems,
		OverrideSource: req.OverrideSource,
	})
	if errors.Is(err, tables.ErrNoChange) {
		return Result{}, api.Classify(err).About(api.Subject{Table: req.Table})
	}
	return result, explainUndoConflict(err)
}

// An UndoRequest asks to revert everything that was changed at one raft index.
type UndoRequest struct {
	Index        uint64
	KeepModified bool // see tables.UndoChange

	// These are passed on to the Change.
	DryRun         bool
	OverrideSource bool
	AcceptProblems bool
	IfPreview      string
}

// Undo reverts a whole change atomically, and reports it in Result.Undone. The caller must have the
// right to change all of it.
func (s *Session) Undo(ctx context.Context, req UndoRequest) (Result, error) {
	op := &tables.UndoChange{Index: req.Index, KeepModified: req.KeepModified}
	change := Change{
		Op:             op,
		IfPreview:      req.IfPreview,
		DryRun:         req.DryRun,
		OverrideSource: req.OverrideSource,
		AcceptProblems: req.AcceptProblems,
	}
	op.Guard = s.undoGuard(change, req.Index)

	result, err := s.Submit(ctx, change)
	return result, explainUndoConflict(err)
}

// explainUndoConflict gives the reason to an error about an entry that was modified after the change to
// undo. It returns other errors, and nil, unchanged.
func explainUndoConflict(err error) error {
	if errors.Is(err, tables.ErrChanged) {
		return api.Classify(err).Because(api.ReasonUndoConflict)
	}
	return err
}
