package importer

// One job of an operator often spans several files. A new user gets a line in the file of recipients, and another in /etc/aliases. If the
// alias were merged first, the agent would report that its recipient does not exist, or even refuse it. So a run commits in three steps:
//
//  1. Each edit that causes no problem by itself becomes a change of its own, with its own undo.
//  2. The other edits become one change, of which the agent checks only the combined result.
//  3. If the agent refuses that change, they are tried one by one, so that only those at fault stay behind.
//
// This file only groups and orders the edits. commitAsOneChange commits each group.

import (
	"context"
	"errors"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
	"postraft/ops/tables"
)

type failedEdit struct {
	edit  fileEdit
	cause error
}

// commitFileEdits commits as many edits as possible, and returns the first failure.
func (o *OriginalEdits) commitFileEdits(ctx context.Context, progress Progress) error {
	var merges, overwrites []fileEdit
	for _, e := range o.fileEdits {
		if e.replacesTable {
			overwrites = append(overwrites, e)
		} else {
			merges = append(merges, e)
		}
	}

	// A table can get both a merge and an overwrite. The plan has compared the overwrite with the merged table, so the merges go first.
	postponed, failures := o.commitIndependent(ctx, merges, progress)
	failures = append(failures, o.commitPostponed(ctx, postponed, progress)...)
	failures = append(failures, o.commitOneByOne(ctx, overwrites, progress)...)
	if len(failures) == 0 {
		return nil
	}
	reportRefusals(failures, progress)
	return failures[0].explain()
}

// commitIndependent is step 1. It commits the edits that need no other edit, and returns the postponed rest and the failures.
func (o *OriginalEdits) commitIndependent(ctx context.Context, edits []fileEdit, progress Progress) ([]fileEdit, []failedEdit) {
	var postponed []fileEdit
	var failures []failedEdit
	for _, e := range edits {
		if len(edits) > 1 && o.causesProblems(ctx, e) {
			postponed = append(postponed, e)
			continue
		}
		if err := o.commitAsOneChange(ctx, []fileEdit{e}, progress); err != nil {
			failures = append(failures, failedEdit{edit: e, cause: err})
		}
	}
	return postponed, failures
}

// commitPostponed is steps 2 and 3, for the edits that may depend on each other.
func (o *OriginalEdits) commitPostponed(ctx context.Context, edits []fileEdit, progress Progress) []failedEdit {
	if len(edits) > 1 {
		err := o.commitAsOneChange(ctx, edits, progress)
		if err == nil {
			return nil
		}
	}

	// An edit that is refused now may pass after another one, so the rounds continue while some edit gets through.
	remaining := edits
	for {
		failures := o.commitOneByOne(ctx, remaining, progress)
		if len(failures) == len(remaining) {
			return failures
		}
		remaining = nil
		for _, failure := range failures {
			remaining = append(remaining, failure.edit)
		}
	}
}

// commitOneByOne commits each edit as a change of its own, and continues after a failure.
func (o *OriginalEdits) commitOneByOne(ctx context.Context, edits []fileEdit, progress Progress) []failedEdit {
	var failures []failedEdit
	for _, e := range edits {
		if err := o.commitAsOneChange(ctx, []fileEdit{e}, progress); err != nil {
			failures = append(failures, failedEdit{edit: e, cause: err})
		}
	}
	return failures
}

// causesProblems reports whether a dry run of an edit finds a problem. It is false after an error, which the commit then reports.
func (o *OriginalEdits) causesProblems(ctx context.Context, e fileEdit) bool {
	if err := e.refresh(ctx, o.agent); err != nil {
		return false
	}
	var problems api.Problems
	agent := o.agent.WithTimeout(load.TransferTimeout) // This is a copy, so that the other requests keep their callbacks.
	agent.Warn = nil
	agent.OnReview = func(review api.Review) { problems = review.Problems }
	_, err := agent.Import(ctx, e.original.Table, tables.ImportOptions{Type: e.facts.TableType, DryRun: true}, e.decide().Entries.All())
	return err == nil && len(problems.Faults()) > 0
}

// reportRefusals shows the problems for which the agent has refused some edits.
func reportRefusals(failures []failedEdit, progress Progress) {
	for _, failure := range failures {
		refusal, isAPIError := errors.AsType[*api.Error](failure.cause)
		if isAPIError && refusal.Review != nil {
			progress.review(*refusal.Review)
		}
	}
}

func (f failedEdit) explain() error {
	cause := api.Classify(f.cause)
	file := f.edit.original
	advice := "fix the cause and repeat the command, make the change with put and delete, or rename the file to discard the edit"
	if errors.Is(f.cause, errLocalTargets) {
		advice = "move such aliases to a file that is not migrated, add that to alias_maps, and repeat the command; " +
			"or accept that user with --only " + file.Table
	}
	return api.Errorf(cause.Kind, "the configuration is in order, but the edit of %s was not carried over: %s", file.Path, cause.Text).
		Advise("%s", advice)
}
