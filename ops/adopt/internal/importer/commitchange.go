package importer

// Others may change a raft table between the plan and the commit, for example while adopt waits for a confirmation. Importing the planned
// entries would revert their change. So this file commits a group of edits by compare-and-swap:
//
//  1. Fetch the current version of each table, and merge its edit into that version.
//  2. Import the results as one change, on the condition that no table has changed since step 1. If one has, start again.
//  3. Record each file as merged, so that the next run does not merge the same edit again.
//
// The guards of an ordinary import apply to a merge, such as the removal limit.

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

// maxAttempts limits how often a merge or a hand-back starts again because others keep changing its table.
const maxAttempts = 5

// A Merge is the change that the edit of one file has made to its raft table.
type Merge struct {
	Path  string
	Table string
	Index uint64 // of the change in the Raft log; edits that were committed together share it
	filemerge.Changes

	KeyLines []string // the Changes as lines for the operator, such as: added: "ann", "bob"
}

// commitAsOneChange commits some edits atomically. It starts again if somebody else changes one of their tables meanwhile.
func (o *OriginalEdits) commitAsOneChange(ctx context.Context, edits []fileEdit, progress Progress) error {
	for _, e := range edits {
		progress.OnStep("carry over the edit of " + e.original.Path)
	}
	return retryIfChanged(func() error { return o.mergeOnce(ctx, edits, progress) })
}

// retryIfChanged repeats an attempt while its error has the kind api.Changed.
func retryIfChanged(try func() error) error {
	err := try()
	for attempt := 1; api.HasKind(err, api.Changed) && attempt < maxAttempts; attempt++ {
		err = try()
	}
	return err
}

// mergeOnce takes the three steps once. Its error has the kind api.Changed if another attempt may succeed.
func (o *OriginalEdits) mergeOnce(ctx context.Context, planned []fileEdit, progress Progress) error {
	edits, err := withCurrentTables(ctx, o.agent, planned)
	if err != nil {
		return err
	}
	if err := o.importAndReport(ctx, edits, progress); err != nil {
		return err
	}
	return o.recordAsMerged(ctx, edits, progress)
}

// withCurrentTables returns copies of some edits that are based on the current versions of their raft tables.
func withCurrentTables(ctx context.Context, agent *client.Client, planned []fileEdit) ([]fileEdit, error) {
	edits := slices.Clone(planned)
	for i := range edits {
		if err := edits[i].refresh(ctx, agent); err != nil {
			return nil, err
		}
	}
	return edits, nil
}

// importAndReport imports the edits that change their tables, and reports a Merge for each.
func (o *OriginalEdits) importAndReport(ctx context.Context, edits []fileEdit, progress Progress) error {
	var changing []fileEdit
	for _, e := range edits {
		if e.changesTable() {
			changing = append(changing, e)
		}
	}
	if len(changing) == 0 {
		return nil
	}

	index, err := importEdits(ctx, withWarningsTo(o.agent, progress), changing)
	if err != nil {
		return err
	}
	for _, e := range changing {
		changes := e.changes()
		progress.merge(Merge{
			Path:     e.original.Path,
			Table:    e.original.Table,
			Index:    index,
			Changes:  changes,
			KeyLines: o.keyLines(changes),
		})
	}
	return nil
}

// importEdits imports the merged entries of one or more edits, and returns the index of that change in the Raft log.
func importEdits(ctx context.Context, agent *client.Client, edits []fileEdit) (uint64, error) {
	if len(edits) == 1 {
		return importEdit(ctx, agent, edits[0])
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
	return agent.ImportTogether(ctx, imports)
}

// importEdit is importEdits for a single edit, which may also be an overwrite.
func importEdit(ctx context.Context, agent *client.Client, e fileEdit) (uint64, error) {
	options := tables.ImportOptions{Type: e.facts.TableType, IfDigest: e.tableDigest, Force: e.replacesTable}
	result, err := agent.Import(ctx, e.original.Table, options, e.decide().Entries.All())
	if err != nil {
		return 0, err
	}
	return result.Version, nil // The version of a table is the index of its last change.
}

// withWarningsTo returns a copy of a client that passes the agent's reviews and warnings to progress.OnReview.
func withWarningsTo(agent *client.Client, progress Progress) *client.Client {
	reporting := agent.WithTimeout(load.TransferTimeout)
	if progress.OnReview != nil {
		reporting.OnReview = progress.OnReview
		reporting.Warn = func(text string) {
			progress.OnReview(api.Review{Notices: strings.Split(text, api.WarningSeparator)})
		}
	}
	return reporting
}

// recordAsMerged saves the version of each file with which its next edit will be compared. It continues after an error, because the
// tables have already changed.
func (o *OriginalEdits) recordAsMerged(ctx context.Context, edits []fileEdit, progress Progress) error {
	var errs []error
	for _, e := range edits {
		progress.warn(o.unseenConflictWarnings(e))
		err := o.saveAndSend(ctx, fileRecord{file: e.original, saved: e.stateAfterMerge()})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
