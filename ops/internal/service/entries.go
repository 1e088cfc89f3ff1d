package service

import (
	"context"
	"errors"
	"slices"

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

	// Accept is the precondition. It is called with the current value, or with nil if there is no
	// entry. Nil makes the change unconditional.
	Accept func(current []byte) bool

	OverrideSource bool // see Change
}

// WriteEntry writes or deletes one entry. After a deletion, Result.Found reports whether the entry
// existed. If the precondition does not hold, the error has the kind api.Changed.
func (s *Session) WriteEntry(ctx context.Context, req EntryRequest) (Result, error) {
	return s.Submit(ctx, Change{
		Op: &tables.WriteEntry{
			Table:  req.Table,
			Key:    req.Key,
			Value:  req.Value,
			Accept: req.Accept,
		},
		OverrideSource: req.OverrideSource,
	})
}

// A BatchRequest asks to change entries of several tables atomically.
type BatchRequest struct {
	Edits          []tables.Edit
	OverrideSource bool // see Change
}

// Batch makes all edits or none. If a condition does not hold, the error has the kind api.Changed.
func (s *Session) Batch(ctx context.Context, req BatchRequest) (Result, error) {
	result, err := s.Submit(ctx, Change{
		Op:             &tables.EditEntries{Edits: req.Edits},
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
	Table          string
	Key            []byte
	Index          uint64 // of the change; 0 means the newest change of the key
	OverrideSource bool   // see Change
}

// UndoEntry reverts one change of an entry, and reports that change in Result.Reverted.
func (s *Session) UndoEntry(ctx context.Context, req UndoEntryRequest) (Result, error) {
	result, err := s.Submit(ctx, Change{
		Op:             &tables.UndoEntry{Table: req.Table, Key: req.Key, Index: req.Index},
		OverrideSource: req.OverrideSource,
	})
	if errors.Is(err, tables.ErrNoChange) {
		return Result{}, api.Classify(err).About(api.Subject{Table: req.Table})
	}
	return result, explainUndoConflict(err)
}

// An UndoRequest asks to revert everything that was changed at one raft index.
type UndoRequest struct {
	Index          uint64
	OverrideSource bool // see Change
}

// Undo reverts a whole change atomically, and reports it in Result.Undone. The caller must have the
// right to change all of it.
func (s *Session) Undo(ctx context.Context, req UndoRequest) (Result, error) {
	op := &tables.UndoChange{Index: req.Index}
	change := Change{Op: op, OverrideSource: req.OverrideSource}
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
