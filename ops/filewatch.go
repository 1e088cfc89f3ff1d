package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// An Importer imports entries into tables. It is a tables.Node or a Client.
type Importer interface {
	Tables(ctx context.Context) ([]fsm.TableInfo, error)
	Import(ctx context.Context, table string, opts tables.ImportOptions,
		entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error)
}

// A FileWatch imports a file into a table, and imports it again when its entries have changed. Several nodes may watch
// equal files for the same table: an import that changes nothing writes nothing.
type FileWatch struct {
	Table   string
	Path    string
	Options dict.SourceOptions
	Type    string // of the table, or dict.TypeAliases; empty means that of the existing table, or hash if there is none
	To      Importer
	Logger  *slog.Logger

	Warnings *Warnings // says why the current content of the file is not in the table

	// ImportedDigest is the digest of the entries that this node imported last, or empty if it never has. SaveDigest saves a
	// new digest for the next start. If SaveDigest is nil, the file is imported at each start.
	ImportedDigest string
	SaveDigest     func(digest string) error

	Poll time.Duration // interval between checks of the file; 0 means 1 s

	first   string // digest of the first text that was read, or badText; empty before that
	changed bool   // the file has had another text since then
}

// badText stands for the digest of a text that is not valid.
const badText = "bad"

// Number of polls until a file is read.
const (
	stablePolls = 5  // after it has changed
	retryPolls  = 10 // after a failure
	badPolls    = 60 // after it was refused or held back; somebody may import it with the command
)

var errBeingWritten = Errorf(Retry, "it is open for writing")

// Run checks and imports the file until ctx ends. A file with a problem changes nothing in the table.
func (w *FileWatch) Run(ctx context.Context) {
	var last fs.FileInfo
	polls := 0 // until the file is read; 0 or less if it need not be read before it changes
	every(ctx, cmp.Or(w.Poll, time.Second), func() {
		now, err := os.Stat(w.Path)
		if polls--; !sameFile(now, last) {
			last, polls = now, stablePolls
		}
		switch {
		case err != nil:
			w.warn(ctx, unreadable(err))
		case polls == 0:
			err = w.importFile(ctx)
			w.warn(ctx, err)
			polls = pollsAfter(err)
		}
	})
}

func (w *FileWatch) warn(ctx context.Context, err error) {
	if ctx.Err() == nil {
		w.Warnings.Set(fmt.Sprintf("watch_file: %s is not imported into table %s", w.Path, w.Table), err)
	}
}

// unreadable returns the error for a file that cannot be opened.
func unreadable(err error) error {
	return Errorf(Config, "%v", err).Advise("let the user of the agent read the file, or take the setting away")
}

// pollsAfter returns after how many polls to try again. It returns 0 if there is nothing to do before the file changes.
func pollsAfter(err error) int {
	if err == nil {
		return 0
	}
	return cmp.Or(map[Kind]int{Retry: 1, BadData: badPolls, Full: badPolls, Changed: badPolls}[Classify(err).Kind], retryPolls)
}

// noteText notes the digest of a text that was read, or badText.
func (w *FileWatch) noteText(digest string) {
	w.first = cmp.Or(w.first, digest)
	w.changed = w.changed || digest != w.first
}

// importFile imports the file, unless the table exists and this node has already imported the same entries. If the table still
// has them, and they expire, it imports them again all the same: that only makes them stay longer.
//
// A node that has never imported the file may have an old copy of it. If the table has other entries, the error is of the kind
// Changed, until the file has another text: then somebody maintains it on this host.
func (w *FileWatch) importFile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	list, err := w.To.Tables(ctx)
	if err != nil {
		return Classify(err)
	}
	now := fsm.TableInfo{Type: dict.TypeHash} // if there is no table yet
	if i := slices.IndexFunc(list, func(t fsm.TableInfo) bool { return t.Name == w.Table }); i >= 0 {
		now = list[i]
	}
	typ, format := w.Options.ForType(cmp.Or(w.Type, now.Type))
	format.NoUTF8 = format.NoUTF8 || now.Settings.NoUTF8
	opts := tables.ImportOptions{Type: typ, NoUTF8: format.NoUTF8, Way: fsm.WayWatchFile}
	content, warnings, err := w.read(typ, format)
	if err != nil {
		if Classify(err).Kind == BadData {
			w.noteText(badText)
		}
		return err
	}
	entries := content.All()
	opts.Digest, opts.MayBeEmpty = packed.DigestOf(entries).String(), !content.IsBlank()
	w.noteText(opts.Digest)
	log := w.Logger.With("file", w.Path)
	if opts.Digest == w.ImportedDigest && now.Name != "" { // without a table, the file was imported into another cluster
		if now.Settings.ExpireAfter == 0 || now.Digest != opts.Digest {
			log.Debug("file has not changed since it was imported", "table", w.Table)
			return nil
		}
		opts.IfDigest = opts.Digest
	}
	opts.DryRun = w.SaveDigest != nil && w.ImportedDigest == "" && !w.changed
	result, err := w.To.Import(ctx, w.Table, opts, entries)
	if filled := result.Changed+result.Removed+result.Unchanged > 0; err == nil && opts.DryRun && !filled {
		opts.DryRun = false
		result, err = w.To.Import(ctx, w.Table, opts, entries)
	}
	if err != nil {
		return Classify(err)
	}
	if opts.DryRun && result.Added+result.Changed+result.Removed > 0 {
		return Errorf(Changed, "this node has never imported it, and the table has other entries, which may be newer").
			Advise("if the file is right, run: postraft table import %s %s", w.Table, w.Path)
	}
	logImport(log, w.Table, opts, result, nil)
	for _, warning := range warnings {
		w.Logger.Warn("file has a bad line", "table", w.Table, "file", w.Path, "problem", warning.String())
	}
	w.ImportedDigest = opts.Digest
	if w.SaveDigest != nil {
		if err := w.SaveDigest(w.ImportedDigest); err != nil {
			log.Warn("cannot store the digest of the imported file: the next start will not know that it was imported",
				"table", w.Table, "err", err)
		}
	}
	return nil
}

// read returns the content of the file. If the file is not valid for a table of this type, it returns a BadData error
// that names the lines.
func (w *FileWatch) read(typ string, format dict.SourceOptions) (content dict.Content, warnings []dict.Problem, err error) {
	f, err := os.OpenFile(w.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // O_NONBLOCK: opening a FIFO would block
	if err != nil {
		return nil, nil, unreadable(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s is not a regular file", w.Path)
	}
	if beingWritten(f) {
		return nil, nil, errBeingWritten
	}
	defer func() { // if the file was written meanwhile, the content may be incomplete
		if now, _ := f.Stat(); !sameFile(now, info) {
			content, warnings, err = nil, nil, errBeingWritten
		}
	}()
	if content, warnings, err = pattern.Load(f, typ, format); err != nil {
		if bad := new(dict.SourceError); errors.As(err, &bad) && bad.IsAliasFile() {
			return nil, warnings, Errorf(BadData, "%v", err).Advise("if so, write: watch_file = aliases:%s=%s", w.Table, w.Path)
		}
		return nil, warnings, Errorf(BadData, "%v", err).Advise("correct the file")
	}
	return content, warnings, nil
}
