package filewatch

import (
	"bytes"
	"cmp"
	"context"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/source/filestate"
	"postraft/ops/tables"
)

// A file that this node has never imported may be outdated. It may come from a host image, or the table may have been maintained with
// "put" since it was migrated from that file. An edit does not make the rest of such a file current.
//
// Invariant: the first import overwrites no entry that may be newer than the file's. It therefore takes place only if
//
//   - the table is missing or empty, or
//   - the table still has exactly the entries that were migrated from the file, or
//   - the table differs from the file only in keys that have been edited while this Watcher was running.
//
// A published file, which "postraft adopt --watch" has set up, does not even create a missing table. That command has created the table, so
// the cluster must have lost its data since. The operator is probably about to restore a snapshot, which the file must not overwrite.

// maxFirstAttempts is how often a first import is tried while others keep writing to the table.
const maxFirstAttempts = 3

// isFirstImport reports whether this node has never imported the file.
func (w *Watcher) isFirstImport() bool {
	return w.SaveDigest != nil && w.ImportedDigest == ""
}

// importFirst imports the file if that is safe. Otherwise the error has the kind api.Changed.
func (w *Watcher) importFirst(ctx context.Context, opts tables.ImportOptions, file tablefile.File) (tables.ImportResult, error) {
	isTableMissing := w.lastTable.Name == ""
	if isTableMissing && w.current.IsPublished && w.AdoptedDigest == "" {
		return tables.ImportResult{}, api.Errorf(api.Changed, "the table does not exist, and a backup may have newer entries than the file").
			Advise("restore a snapshot if you have one; then run: %s", filestate.PublishCommand(w.Table))
	}
	if w.AdoptedDigest != "" {
		ifAsAdopted := opts
		ifAsAdopted.IfDigest = w.AdoptedDigest
		result, err := w.To.Import(ctx, w.Table, ifAsAdopted, file.All())
		if !api.HasKind(err, api.Changed) {
			return result, err
		}
	}

	edited, err := w.trackEdits(opts.Type, file)
	if err != nil {
		return tables.ImportResult{}, err
	}
	for attempt := 1; ; attempt++ {
		trial, needsImport, err := w.tryFirstImport(ctx, opts, file, edited)
		if err != nil || !needsImport {
			return trial, err
		}
		ifAsTried := opts
		ifAsTried.IfVersion = &trial.Was // This is the version of the table that the dry run has seen.
		result, err := w.To.Import(ctx, w.Table, ifAsTried, file.All())
		// After a conflict, the next dry run decides again. Another watcher may just have imported the same entries.
		if !api.HasKind(err, api.Changed) || attempt == maxFirstAttempts {
			return result, err
		}
	}
}

// tryFirstImport makes a dry run, and fails unless the first import is safe. needsImport is false if the table equals the file.
func (w *Watcher) tryFirstImport(
	ctx context.Context, opts tables.ImportOptions, file tablefile.File, edited [][]byte,
) (trial tables.ImportResult, needsImport bool, err error) {
	withoutEdits := opts
	withoutEdits.DryRun = true
	withoutEdits.Keep = edited // The dry run then counts only the differences that no edit explains.
	trial, err = w.To.Import(ctx, w.Table, withoutEdits, file.All())
	if err != nil {
		return tables.ImportResult{}, false, err
	}
	tableIsEmpty := trial.Changed+trial.Removed+trial.Unchanged == 0
	if !tableIsEmpty && trial.Modified() > 0 {
		return tables.ImportResult{}, false, w.outdatedError(trial)
	}
	needsImport = tableIsEmpty || len(edited) > 0
	return trial, needsImport, nil
}

// trackEdits remembers the file at its first call, and returns the keys that have been edited since. A pattern table has none, because
// its rules depend on each other.
func (w *Watcher) trackEdits(typ string, file tablefile.File) (editedKeys [][]byte, err error) {
	isTableMissing := w.lastTable.Name == ""
	if dict.IsPattern(typ) || isTableMissing {
		return nil, nil
	}
	entries, err := packed.Build(file.All())
	if err != nil {
		return nil, err
	}
	w.firstEntries = cmp.Or(w.firstEntries, entries)
	for change := range fsm.Diff(w.firstEntries, entries) {
		editedKeys = append(editedKeys, bytes.Clone(change.Key))
	}
	return editedKeys, nil
}

func (w *Watcher) outdatedError(trial tables.ImportResult) error {
	outdated := api.Errorf(api.Changed, "this node has never imported it, and the table has different entries, which may be newer: "+
		"an import would delete %d, overwrite %d and add %d", trial.Removed, trial.Changed, trial.Added)
	if w.current.IsPublished {
		return outdated.Advise("to compare them, and publish the file if it only adds entries, run: %s", filestate.PublishCommand(w.Table))
	}
	return outdated.Advise("list the differences with: %s; copy the entries that you need into the file, and only then run: %s",
		w.tableCommand("diff"), w.tableCommand("import"))
}
