package service

import (
	"context"
	"errors"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/relay/site"
	"postraft/ops/tables"
)

// The methods in this file add something to Submit for the operations that change single entries or small sets of them. Keys are
// taken as they are; see FoldKey.

// Batch makes all edits or none. If a condition does not hold, the error has the kind api.Changed.
func (s *Session) Batch(ctx context.Context, edits []tables.Edit, opts WriteOptions) (Result, error) {
	result, err := s.Submit(ctx, &tables.EditEntries{Edits: edits}, opts)
	if errors.Is(err, tables.ErrChanged) {
		return Result{}, api.Errorf(api.Changed, "precondition failed: %v", err).Because(api.ReasonConditionFailed)
	}
	return result, err
}

// Replace replaces or removes a recipient in all aliases that the caller may change, and reports that in Result.Replaced. Tables that
// come from a source or a watched file are skipped, unless the replacement names them. roles, if not nil, excludes the tables that
// main.cf uses for something other than aliases. Each such table that does change gets a warning.
func (s *Session) Replace(ctx context.Context, replacement tables.Replacement, roles *site.Roles, opts WriteOptions) (Result, error) {
	if err := s.rights.RequireReadable(replacement.Tables...); err != nil {
		return Result{}, err
	}
	op := &tables.ReplaceRecipient{
		Request:    replacement,
		Sees:       s.rights.CanSeeKey,
		SkipReason: func(table string) string { return s.replaceSkipReason(replacement, roles, table) },
	}
	result, err := s.Submit(ctx, op, opts)
	if err != nil {
		return Result{}, err
	}
	var changed []string
	for _, entry := range result.Replaced.Changes {
		changed = append(changed, entry.Table)
	}
	for _, table := range slices.Compact(changed) {
		if purpose := otherPurpose(s.service.site.View(ctx).Uses(table)); purpose != "" {
			text := "the replacement also changes table " + table + ", which " + purpose
			result.Warnings = append(result.Warnings, api.Warning{Kind: api.WarnNotOnlyAliases, Table: table, Text: text})
		}
	}
	return result, nil
}

// otherPurpose says what the values of a table mean besides the recipients of aliases, or returns "".
func otherPurpose(uses []catalog.Use) string {
	hasAliases := slices.ContainsFunc(uses, func(use catalog.Use) bool { return catalog.Of(use).HoldsRecipientLists() })
	purpose := ""
	for _, use := range uses {
		switch entry := catalog.Of(use); {
		case entry.Values == catalog.LoginList:
			return "decides who may send as whom (" + use.Parameter + ")"
		case entry.HoldsRecipientLists(), hasAliases && entry.Values == catalog.Ignored:
		default:
			purpose = "Postfix uses for " + use.Parameter
		}
	}
	return purpose
}

// replaceSkipReason returns why a replacement leaves a table unchanged, or "" if it does not.
func (s *Session) replaceSkipReason(replacement tables.Replacement, roles *site.Roles, table string) string {
	if !slices.Contains(replacement.Tables, table) {
		if _, ok := s.service.sourceWarning(table); ok {
			return "the table is synchronized from a source; change the address there"
		}
		if _, ok := s.service.watchedFileWarning(table); ok {
			return "the table is imported from a watched file; change the address there"
		}
	}
	if roles != nil && roles.IsConfigured(table) && !roles.Of(table).HoldsRecipientLists() {
		return "Postfix does not use this table for aliases"
	}
	return ""
}

// UndoEntry reverts one change of an entry, and reports that change in Result.Reverted.
func (s *Session) UndoEntry(ctx context.Context, op tables.UndoEntry, opts WriteOptions) (Result, error) {
	result, err := s.Submit(ctx, &op, opts)
	if errors.Is(err, tables.ErrNoChange) {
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
	if errors.Is(err, tables.ErrChanged) {
		return api.Classify(err).Because(api.ReasonUndoConflict)
	}
	return err
}
