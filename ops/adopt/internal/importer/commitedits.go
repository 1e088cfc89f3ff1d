package importer

// One job of an operator often spans several files. A new user gets a line in the file of recipients, and another in /etc/aliases. If the
// alias were merged first, the agent would report that its recipient does not exist, or even refuse it. So a run commits in three steps:
//
//  1. Each edit that causes no problem by itself becomes a change of its own, with its own undo.
//  2. The other edits become one change, of which the agent checks only the combined result.
//  3. If the agent refuses that change, they are tried one by one, so that only those at fault stay behind.
//
// The guards of an ordinary import apply throughout, such as the removal limit.

import (
	"context"
	"errors"
	"slices"
	"strings"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// mergeAttempts limits how often an edit is merged again because others have changed the table meanwhile.
const mergeAttempts = 5

// A Merge is the change that the edit of one file has made to its raft table.
type Merge struct {
	Path  string
	Table string
	Index uint64 // of the change in the Raft log; edits that were committed together share it
	adoptedfile.Changes

	KeyLines []string // the Changes for the operator, in the form of the plan
}

// A failedEdit is an edit that was not committed.
type failedEdit struct {
	edit  fileEdit
	cause error
}

// commitFileEdits commits the edits, and returns the first failure.
func (o *OriginalEdits) commitFileEdits(ctx context.Context, progress Progress) error {
	var merges, overwrites []fileEdit
	for _, e := range o.fileEdits {
		if e.replacesTable {
			overwrites = append(overwrites, e)
		} else {
			merges = append(merges, e)
		}
	}
	failures := o.commitMerges(ctx, merges, progress)
	failures = append(failures, o.commitEach(ctx, overwrites, progress)...) // An overwrite was planned for the table after its merge.
	if len(failures) == 0 {
		return nil
	}
	for _, failure := range failures {
		refusal, isClassified := errors.AsType[*api.Error](failure.cause)
		if isClassified && refusal.Review != nil {
			progress.review(*refusal.Review)
		}
	}
	return failures[0].explain()
}

// commitMerges takes the three steps.
func (o *OriginalEdits) commitMerges(ctx context.Context, edits []fileEdit, progress Progress) []failedEdit {
	var failures []failedEdit
	var postponed []fileEdit
	for _, e := range edits {
		if len(edits) > 1 && o.causesProblems(ctx, e) {
			postponed = append(postponed, e)
		} else {
			failures = append(failures, o.commitEach(ctx, []fileEdit{e}, progress)...)
		}
	}

	if len(postponed) > 1 {
		err := o.commit(ctx, postponed, progress)
		if err == nil {
			return failures
		}
	}

	// An edit that is refused now may pass after another one, so the rounds continue while some edit gets through.
	for {
		refused := o.commitEach(ctx, postponed, progress)
		if len(refused) == len(postponed) {
			return append(failures, refused...)
		}
		postponed = nil
		for _, failure := range refused {
			postponed = append(postponed, failure.edit)
		}
	}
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

// commitEach commits each edit as a change of its own.
func (o *OriginalEdits) commitEach(ctx context.Context, edits []fileEdit, progress Progress) []failedEdit {
	var failures []failedEdit
	for _, e := range edits {
		if err := o.commit(ctx, []fileEdit{e}, progress); err != nil {
			failures = append(failures, failedEdit{edit: e, cause: err})
		}
	}
	return failures
}

// commit commits some edits as one change. It starts again if somebody else changes one of their tables meanwhile.
func (o *OriginalEdits) commit(ctx context.Context, edits []fileEdit, progress Progress) error {
	for _, e := range edits {
		progress.OnStep("carry over the edit of " + e.original.Path)
	}
	err := o.tryCommit(ctx, edits, progress)
	for attempt := 1; api.HasKind(err, api.Changed) && attempt < mergeAttempts; attempt++ {
		err = o.tryCommit(ctx, edits, progress)
	}
	return err
}

// tryCommit merges edits into the current versions of their tables, and then saves the next versions, so that they are not merged again.
func (o *OriginalEdits) tryCommit(ctx context.Context, planned []fileEdit, progress Progress) error {
	edits := slices.Clone(planned)
	for i := range edits {
		if err := edits[i].refresh(ctx, o.agent); err != nil {
			return err
		}
	}

	changing := slices.DeleteFunc(slices.Clone(edits), func(e fileEdit) bool { return !e.changesTable() })
	index, err := o.importEdits(ctx, changing, progress)
	if err != nil {
		return err
	}
	for _, e := range changing {
		changes := e.changes()
		progress.merge(Merge{Path: e.original.Path, Table: e.original.Table, Index: index, Changes: changes, KeyLines: o.keyLines(changes)})
	}

	var saveErrs []error
	for _, e := range edits {
		progress.warn(o.unplannedConflictWarnings(e))
		saveErrs = append(saveErrs, o.saveAndSend(ctx, fileRecord{file: e.original, saved: e.nextSaved()}))
	}
	return errors.Join(saveErrs...)
}

// importEdits gives the tables of some edits their new entries, and returns the index of that change. If a table is no longer the version
// that its edit has read, the error has the kind api.Changed.
func (o *OriginalEdits) importEdits(ctx context.Context, edits []fileEdit, progress Progress) (index uint64, err error) {
	if len(edits) == 0 {
		return 0, nil
	}
	var imports []client.TableImport
	for _, e := range edits {
		imports = append(imports, client.TableImport{
			Table:    e.original.Table,
			Type:     e.facts.TableType,
			IfDigest: e.tableDigest,
			Entries:  e.decide().Entries.All(),
		})
	}
	agent := o.reviewedAgent(progress)
	if len(imports) > 1 {
		return agent.ImportTogether(ctx, imports)
	}

	only := imports[0]
	options := tables.ImportOptions{Type: only.Type, IfDigest: only.IfDigest, Force: edits[0].replacesTable}
	result, err := agent.Import(ctx, only.Table, options, only.Entries)
	if err != nil {
		return 0, err
	}
	return result.Version, nil // The version of a table is the index of its last change.
}

// reviewedAgent returns a client that passes all that the agent says about a change to progress.OnReview.
func (o *OriginalEdits) reviewedAgent(progress Progress) *client.Client {
	agent := o.agent.WithTimeout(load.TransferTimeout) // This is a copy, so that the other requests keep their callbacks.
	if progress.OnReview != nil {
		agent.OnReview = progress.OnReview
		agent.Warn = func(text string) {
			progress.OnReview(api.Review{Notices: strings.Split(text, api.WarningSeparator)})
		}
	}
	return agent
}

// explain returns the error for the operator.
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
