package filewatch

import (
	"cmp"
	"context"
	"time"

	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// importTimeout limits one import of the file.
const importTimeout = 10 * time.Minute

// unknownDigest is the ImportedDigest while the table may have other entries than those of the last successful import. No file has this
// digest, so the next version is imported whatever it contains.
const unknownDigest = "unknown"

// importFile imports a file that is stable.
func (w *Watcher) importFile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	current, err := w.readVersion(ctx, stableFile)
	if err != nil {
		return err
	}
	return w.importVersion(ctx, current)
}

// importVersion makes sure that the table has received a version of the file.
func (w *Watcher) importVersion(ctx context.Context, v *version) error {
	w.comparison.setFile(v)
	if err := w.importIfChanged(ctx, v); err != nil {
		return err
	}
	w.readAt = v.readAt
	w.importedKeys = hashKeys(v)
	return nil
}

// importIfChanged imports a version of the file, unless this node has already imported the same entries into a table that
// others may change.
func (w *Watcher) importIfChanged(ctx context.Context, v *version) error {
	opts := v.options

	// If the table does not exist, the earlier import went into another cluster.
	if v.tableExists && w.current.OwnedVersion == 0 && v.digest == cmp.Or(w.ImportedDigest, w.AdoptedDigest) {
		// The digest of a table with temporary values says nothing about its permanent ones.
		mayBeEqual := v.table.Digest == opts.Digest || v.table.Temporary > 0
		if v.table.Settings.ExpireAfter == 0 || !mayBeEqual {
			w.Logger.Debug("file has not changed since it was imported", "file", w.Path, "table", w.Table)
			return nil
		}
		// The entries expire, so importing them again extends their lifetime.
		opts.IfDigest = opts.Digest
		opts.Annotations = nil
	}

	w.lastTable = v.table
	result, err := w.importContent(ctx, opts, v.file)
	if err != nil && api.Classify(err).Reason == api.ReasonRemovalLimit && w.mayExceedRemovalLimit(v) {
		// If the same entries were imported before, it is the table that has grown, and not the file that has shrunk.
		if !v.isTrusted && v.digest != w.ImportedDigest {
			return errHeld
		}
		if w.needsConfirmation(v, api.Classify(err).Subject.Removed) {
			return w.explainImportError(err)
		}
		opts.Force = true
		result, err = w.importContent(ctx, opts, v.file)
	}
	if opts.IfDigest != "" && api.HasKind(err, api.Changed) {
		return nil // The table has later changes, which are kept.
	}
	if err != nil {
		if mayStillCommit(err) {
			w.rememberDigest(unknownDigest)
		}
		return w.explainImportError(err)
	}
	w.finishImport(v.digest, result, v.file)
	return nil
}

// dryRun counts what the import of a version would change.
func (w *Watcher) dryRun(ctx context.Context, v *version) (tables.ImportResult, error) {
	opts := v.options
	opts.DryRun = true
	return w.To.Import(ctx, w.Table, opts, v.file.All())
}

// mayStillCommit reports whether an import that has failed can reach the table nevertheless. One that was refused for its problems
// waits to be committed together with the import of another table.
func mayStillCommit(err error) bool {
	failure := api.Classify(err)
	return failure.Kind == api.UnknownOutcome || failure.Reason == api.ReasonProblems
}

// hasTableChanged reports whether the table's entries or settings differ from those at the last import.
func (w *Watcher) hasTableChanged(ctx context.Context) bool {
	table, _, err := w.findTable(ctx)
	return err == nil && (table.Digest != w.lastTable.Digest || table.Settings.Settings != w.lastTable.Settings.Settings)
}

func (w *Watcher) findTable(ctx context.Context) (fsm.TableInfo, bool, error) {
	all, err := w.To.Tables(ctx)
	if err != nil {
		return fsm.TableInfo{}, false, err
	}
	for _, table := range all {
		if table.Name == w.Table {
			return table, true, nil
		}
	}
	return fsm.TableInfo{}, false, nil
}

func (w *Watcher) importContent(ctx context.Context, opts tables.ImportOptions, file tablefile.File) (tables.ImportResult, error) {
	if w.isFirstImport() {
		return w.importFirst(ctx, opts, file)
	}
	return w.To.Import(ctx, w.Table, opts, file.All())
}

// finishImport logs a successful import and remembers its digest.
func (w *Watcher) finishImport(digest string, result tables.ImportResult, file tablefile.File) {
	logger := w.Logger.With("file", w.Path, "table", w.Table)
	if result.Modified() > 0 {
		logger.Info("table imported", "way", fsm.WayWatchFile.String(),
			"added", result.Added, "changed", result.Changed, "removed", result.Removed, "entries", result.Imported())
	}
	for _, text := range file.Summary {
		logger.Info("file was read", "summary", text)
	}
	for _, problem := range file.Problems {
		logger.Warn("file has an invalid line", "problem", problem.String())
	}

	w.firstEntries = nil
	w.ownVersion = result.Version
	w.rememberDigest(digest)
}

// rememberDigest sets ImportedDigest, and saves it for the next start.
func (w *Watcher) rememberDigest(digest string) {
	isNew := digest != w.ImportedDigest
	w.ImportedDigest = digest
	if !isNew || w.SaveDigest == nil {
		return
	}
	if err := w.SaveDigest(digest); err != nil {
		w.Logger.Warn("cannot store the digest of the imported file; the next start will not know about this import",
			"file", w.Path, "table", w.Table, "err", err)
	}
}
