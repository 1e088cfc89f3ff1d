package filewatch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/tables"
)

// These errors mean that the file may be incomplete, so it must be read again later.
var (
	errBeingWritten     = api.Errorf(api.Retry, "it is open for writing")
	errChangedWhileRead = api.Errorf(api.Retry, "it has changed while it was read")
	errPartialLine      = api.Errorf(api.Retry, "it keeps changing, and does not end with a newline")
)

// A version is the parsed content of the file at one moment.
type version struct {
	file    tablefile.File
	digest  string // see digestOf
	size    int64
	readAt  uint64 // filestate.Poll.Index of the poll that has read it
	options tables.ImportOptions

	// isTrusted is true if the version counts as complete even if it lacks most entries of the table; see incomplete.go.
	isTrusted bool

	table       fsm.TableInfo // when the file was read
	tableExists bool
}

// An activity says whether more writes to the file are expected.
type activity int

const (
	stableFile activity = iota
	changingFile
)

// readVersion reads and parses the file for the type that its table has or will get.
func (w *Watcher) readVersion(ctx context.Context, expected activity) (*version, error) {
	table, exists, err := w.findTable(ctx)
	if err != nil {
		return nil, err
	}
	typ, textOptions := w.Options.ForType(cmp.Or(w.Type, table.Type, dict.TypeHash))
	if table.Settings.NoUTF8 {
		textOptions.NoUTF8 = true
	}

	file, err := w.open(dbfile.FileOf(w.realPath()))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if expected == stableFile && w.lastSeen != nil && !isSameVersion(w.lastSeen, file.info) {
		return nil, errChangedWhileRead // This is not the version that the polls have found stable.
	}
	memory := w.Budget.NewReservation("")
	defer memory.Release()
	memory.OnShortage(w.OnShortage)
	textOptions.Memory = memory

	var text io.Reader = file
	format := w.Format
	database, isDatabase := dbfile.ParseName(w.realPath())
	if w.current.IsPublished && !isDatabase {
		// The other relays must get the same entries as Postfix here, which skips a repeated key or a bad line.
		format = tablefile.Options{Format: tablefile.Text}
		textOptions.Lenient = true
		textOptions.Verbatim = true
	}
	switch {
	case isDatabase:
		format = tablefile.Options{Format: tablefile.Text}
		text, textOptions, err = w.listDatabase(ctx, database, textOptions)
	case expected == changingFile:
		text, err = file.copyWholeLines(memory)
	}
	if isDatabase && file.hasChanged() {
		return nil, errChangedWhileRead
	}
	if err != nil {
		return nil, err
	}
	parsed, parseErr := tablefile.Load(text, w.Path, typ, textOptions, format)
	if refusal := memory.Err(); refusal != nil {
		return nil, refusal
	}

	// A concurrent write invalidates the result, whether or not the text could be parsed.
	if expected == stableFile && !isDatabase && file.hasChanged() {
		return nil, errChangedWhileRead
	}
	if parseErr != nil {
		return nil, w.explainSyntaxError(parseErr)
	}

	entriesDigest := packed.DigestOf(parsed.All())
	digest := digestOf(parsed, entriesDigest)
	options := tables.ImportOptions{
		Type:        typ,
		NoUTF8:      textOptions.NoUTF8,
		Way:         fsm.WayWatchFile,
		Digest:      entriesDigest.String(),
		Annotations: parsed.Annotations,
		MayBeEmpty:  !parsed.IsBlank(),
	}
	return &version{
		file:        parsed,
		digest:      digest,
		size:        file.info.Size(),
		readAt:      w.current.Index,
		options:     options,
		isTrusted:   isDatabase || w.quietPolls >= pollsUntilTrusted && isSameVersion(w.lastSeen, file.info),
		table:       table,
		tableExists: exists,
	}, nil
}

// An openFile is a file that nobody had open for writing when it was opened.
type openFile struct {
	*os.File
	info fs.FileInfo // at that time
}

// open opens a file for reading. The caller must close it.
func (w *Watcher) open(path string) (openFile, error) {
	// Without O_NONBLOCK, opening a FIFO would block.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return openFile{}, w.unreadableError(err)
	}
	info, err := file.Stat()
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%s is not a regular file", path)
	case isBorrowedThroughLink(path, info):
		err = api.Errorf(api.Config, "it is a symbolic link to a private file of another user").Advise("watch that file itself")
	case isOpenForWriting(file):
		err = errBeingWritten
	default:
		return openFile{File: file, info: info}, nil
	}
	file.Close()
	return openFile{}, err
}

// isBorrowedThroughLink reports whether a link leads to a file that its owner may be unable to read. A list manager could otherwise
// replace its file by a link to the agent's settings, and have their passwords imported.
func isBorrowedThroughLink(path string, target fs.FileInfo) bool {
	const othersMayRead = 0o004
	link, err := os.Lstat(path)
	if err != nil || link.Mode()&fs.ModeSymlink == 0 || target.Mode()&othersMayRead != 0 {
		return false
	}
	owner := link.Sys().(*syscall.Stat_t).Uid
	return owner != 0 && int(owner) != os.Geteuid() && owner != target.Sys().(*syscall.Stat_t).Uid
}

// hasChanged reports whether somebody has written to the file since it was opened.
func (f openFile) hasChanged() bool {
	info, err := f.Stat()
	return err != nil || !isSameVersion(f.info, info)
}

// copyWholeLines returns a copy of a file that keeps changing. Parsing the file itself might take
// longer than the pause between two writes.
func (f openFile) copyWholeLines(memory *budget.Reservation) (io.Reader, error) {
	text, err := io.ReadAll(memory.Reader(f, 1))
	if err != nil {
		return nil, err
	}
	if f.hasChanged() {
		return nil, errChangedWhileRead
	}
	// In UTF-16, a NUL byte may follow the newline.
	trimmed := bytes.TrimRight(text, "\x00")
	if !bytes.HasSuffix(trimmed, []byte("\n")) && !bytes.HasSuffix(trimmed, []byte("\r")) {
		return nil, errPartialLine
	}
	return bytes.NewReader(text), nil
}

// digestOf identifies the content of a file, whenever it is read. Without annotations, it equals the digest of the entries.
func digestOf(file tablefile.File, entries packed.Digest) string {
	digest := entries
	for _, annotation := range file.Annotations {
		if annotation.Value == nil {
			digest.AddHash(fmt.Appendf(nil, "%q %q", annotation.Key, annotation.Note))
		}
	}
	if file.TemporaryDigest != nil {
		digest.AddHash(file.TemporaryDigest)
	}
	return digest.String()
}
