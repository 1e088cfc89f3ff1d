package filewatch

import (
	"cmp"
	"context"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// importTimeout limits one import of the file.
const importTimeout = 10 * time.Minute

// invalidDigest stands in for the digest of a file that cannot be parsed.
const invalidDigest = "invalid"

// importFile imports the file, unless this node has already imported the same entries.
func (w *Watcher) importFile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	table, exists, err := w.findTable(ctx)
	if err != nil {
		return err
	}

	typ, format := w.Options.ForType(cmp.Or(w.Type, table.Type, dict.TypeHash))
	if table.Settings.NoUTF8 {
		format.NoUTF8 = true
	}
	content, problems, err := readFile(w.Path, typ, format)
	if err != nil {
		return w.explainReadError(err)
	}
	opts := tables.ImportOptions{
		Type:       typ,
		NoUTF8:     format.NoUTF8,
		Way:        fsm.WayWatchFile,
		Digest:     packed.DigestOf(content.All()).String(),
		MayBeEmpty: !content.IsBlank(),
	}
	w.noteContent(opts.Digest)

	// If the table does not exist, the earlier import went into another cluster.
	if exists && opts.Digest == w.ImportedDigest {
		if table.Settings.ExpireAfter == 0 || table.Digest != opts.Digest {
			w.Logger.Debug("file has not changed since it was imported", "file", w.Path, "table", w.Table)
			return nil
		}
		// The entries expire, so importing them again extends their lifetime.
		opts.IfDigest = opts.Digest
	}

	result, err := w.importContent(ctx, opts, content)
	if err != nil {
		return err
	}
	w.finishImport(opts.Digest, result, problems)
	return nil
}

// findTable returns the description of the table, and whether it exists.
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

// importContent imports the content of the file.
//
// A node that has never imported the file may have an outdated copy, for example from a host image.
// Such a file does not overwrite a table with other entries until it is edited, which shows that
// somebody maintains it on this host.
func (w *Watcher) importContent(ctx context.Context, opts tables.ImportOptions, content dict.Content) (tables.ImportResult, error) {
	mayBeOutdated := w.SaveDigest != nil && w.ImportedDigest == "" && !w.edited
	if !mayBeOutdated {
		return w.To.Import(ctx, w.Table, opts, content.All())
	}

	trialOpts := opts
	trialOpts.DryRun = true
	trial, err := w.To.Import(ctx, w.Table, trialOpts, content.All())
	if err != nil {
		return tables.ImportResult{}, err
	}
	tableIsEmpty := trial.Changed+trial.Removed+trial.Unchanged == 0
	if tableIsEmpty {
		return w.To.Import(ctx, w.Table, opts, content.All())
	}
	if trial.Modified() > 0 {
		return tables.ImportResult{}, api.Errorf(api.Changed,
			"this node has never imported it, and the table has other entries, which may be newer").
			Advise("if the file is right, run: postraft table import %s %s", w.Table, w.Path)
	}
	return trial, nil
}

// finishImport logs a successful import and remembers its digest.
func (w *Watcher) finishImport(digest string, result tables.ImportResult, problems []dict.Problem) {
	logger := w.Logger.With("file", w.Path, "table", w.Table)
	if result.Modified() > 0 {
		logger.Info("table imported", "way", fsm.WayWatchFile.String(),
			"added", result.Added, "changed", result.Changed, "removed", result.Removed, "entries", result.Imported())
	}
	for _, problem := range problems {
		logger.Warn("file has a bad line", "problem", problem.String())
	}

	w.ImportedDigest = digest
	if w.SaveDigest == nil {
		return
	}
	if err := w.SaveDigest(digest); err != nil {
		logger.Warn("cannot store the digest of the imported file; the next start will not know about this import", "err", err)
	}
}

// noteContent records the digest of a content that was read, to detect that the file is edited.
func (w *Watcher) noteContent(digest string) {
	if w.firstDigest == "" {
		w.firstDigest = digest
	}
	if digest != w.firstDigest {
		w.edited = true
	}
}
