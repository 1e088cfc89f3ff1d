package adoptedfile

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"syscall"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// A Tracker notices the edits of original files that their tables lack.
//
// The base of a file is the last version whose edits the table has. Each check takes these steps:
//
//  1. If the file has the stamp or the entries that it had when the base was made, it is unchanged. rebuilt.go has one exception.
//  2. Otherwise the difference from the base is merged into the table, as a trial. If that has an effect, the table lacks the edit.
//  3. If it has none, the table has got the edit by some means, and the file becomes the new base.
//
// So an edit is reported and carried over only once, and later changes of the table are never undone.
//
// Removing the file is how an operator says that it is no longer in use. A package or a generator may then create it again. That file can
// only add entries, and is reported only if it has new ones that the table lacks.
//
// A file that has lost all its entries is never merged. Once the operator has acknowledged that, it is no longer reported, but it keeps its
// base. Otherwise the entries that were deleted from the table would count as new when the file returns.
//
// A Tracker is not safe for concurrent use.
type Tracker struct {
	store Store
	table func(name string) *fsm.Table // returns nil if the table is missing, or the node is still catching up
	saved []Original                   // as the store has them

	// Files has the tracked files, by table. A caller may set their IsRetired.
	Files map[string]*TrackedFile

	// Read returns the entries that a file has now.
	Read func(api.AdoptedFile) (*packed.Table, error)
}

// A TrackedFile is an Original with what the tracker keeps in memory only.
type TrackedFile struct {
	Original
	pendingEdit

	isBaseUnsaved bool // the base is new, and saveBase has yet to store its entries
}

// A pendingEdit caches the comparison of an edited file, so that a check reads and merges only after a change. It is zero until the file
// differs from its base.
type pendingEdit struct {
	editStamp    Stamp  // of the version that was read
	edit         Edit   // its File is nil if the agent cannot read the entries
	merge        Merge  // of edit and the table; zero without a File
	tableVersion uint64 // when the two were last compared
}

// OpenTracker returns a tracker with the files of earlier runs. After an error, it is usable but empty.
func OpenTracker(store Store, table func(string) *fsm.Table) (*Tracker, error) {
	saved, err := store.Originals()
	t := &Tracker{store: store, table: table, Files: map[string]*TrackedFile{}, saved: saved, Read: ReadEntries}
	for _, o := range saved {
		t.Files[o.Table] = &TrackedFile{Original: o, isBaseUnsaved: !store.hasBase(o.Table)}
	}
	return t, err
}

// Track makes the present version of a file its base. A file in a directory that the agent may not search is tracked despite the error,
// because a revert must know whether the table had a text.
func (t *Tracker) Track(file api.AdoptedFile) error {
	current, err := StampOf(file.Path)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	original := Original{AdoptedFile: file, Stamp: current}
	if known := t.Files[file.Table]; known != nil && known.Path == file.Path && !known.IsRetired {
		original.Permissions = known.Permissions
	}
	t.Files[file.Table] = &TrackedFile{Original: original, isBaseUnsaved: true}
	return err
}

// AcknowledgeEmptied ends the report that the present version of a table's file has no entries.
func (t *Tracker) AcknowledgeEmptied(table string) error {
	f := t.Files[table]
	if f == nil {
		return errors.New("the file is not tracked")
	}
	current, err := StampOf(f.Path)
	if err != nil {
		return err
	}
	f.EmptiedStamp = current
	f.pendingEdit = pendingEdit{} // The file is read again, in case it has just got entries.
	return nil
}

// Discover tracks the original of a table, unless one is known. That is needed after the loss of the data directory.
func (t *Tracker) Discover(name string, original dict.Name) {
	table := t.table(name)
	if t.Files[name] != nil || table == nil || !HasSourceText(original.Type) {
		return
	}
	text, err := openRegular(original.Map)
	if err != nil {
		return
	}
	defer text.Close()
	file := api.AdoptedFile{Table: name, Path: original.Map, Type: table.Type, NoUTF8: table.Settings.NoUTF8}
	if table.Type == dict.TypeHash && dict.IsAliasText(text) {
		file.Type = dict.TypeAliases
	}
	if entries, err := ReadEntries(file); err == nil {
		file.Digest = entries.Digest().String()
	}
	t.Track(file) // It fails only if the file has just been removed.
}

// Sorted returns the files in the order of their tables.
func (t *Tracker) Sorted() []*TrackedFile {
	var files []*TrackedFile
	for _, name := range slices.Sorted(maps.Keys(t.Files)) {
		files = append(files, t.Files[name])
	}
	return files
}

// Check updates IsEdited of all files, and the store. It leaves out the files that isManaged reports, which the agent imports or writes.
func (t *Tracker) Check(isManaged func(api.AdoptedFile) bool) error {
	var errs []error
	var originals []Original
	for _, f := range t.Sorted() {
		f.IsEdited = false
		f.Permissions = f.CurrentPermissions()
		if table := t.table(f.Table); table != nil && !f.IsRetired && !isManaged(f.AdoptedFile) {
			errs = append(errs, t.checkFile(f, table))
		}
		originals = append(originals, f.Original)
	}
	errs = append(errs, t.save(originals))
	return errors.Join(errs...)
}

// save stores the originals unless the store has them. After a failure, the next check tries again.
func (t *Tracker) save(originals []Original) error {
	if slices.Equal(originals, t.saved) {
		return nil
	}
	if err := t.store.saveOriginals(originals); err != nil {
		return err
	}
	t.saved = originals
	return nil
}

// checkFile sets IsEdited of a file that has an edit which its table lacks.
func (t *Tracker) checkFile(f *TrackedFile, table *fsm.Table) error {
	saveErr := t.saveBase(f, table)
	current, err := StampOf(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.WasRemoved = true
		f.pendingEdit = pendingEdit{}
		return saveErr
	case err != nil:
		return saveErr
	case f.Stamp == Stamp{}:
		f.Stamp = current // The agent has never been able to see the file.
	}

	isNewVersion := current != f.Stamp && current != f.editStamp
	if isNewVersion {
		t.readEdit(f, current, table)
		if f.edit.File != nil && f.isSameText(f.edit.File, current) {
			f.restamp(f.edit.File.Digest().String())
		}
	}
	if current == f.Stamp {
		f.WasRemoved = false // The base itself may have been moved back.
		if current != f.EmptiedStamp {
			f.EmptiedStamp = Stamp{}
		}
		saveErr = errors.Join(saveErr, t.detectRebuild(f))
		saveErr = errors.Join(saveErr, t.saveTextBase(f))
		if !f.reportsOldDifference() {
			return saveErr
		}
		if current != f.editStamp {
			t.readEdit(f, current, table)
		}
	}
	hasTableChanged := table.Version != f.tableVersion
	if hasTableChanged {
		f.compareWith(table)
	}

	switch {
	case f.Database != "" && f.edit.File == nil && hasTableChanged:
		// The agent cannot read this database, so the site imports it from a job. The next change of the table must count as that import.
		f.rebase("")
	case f.edit.File != nil && f.WasRemoved && f.edit.LeavesNoEntries(table.Type):
		return saveErr // A stub without entries must not become the base.
	case f.edit.File != nil && !f.hasNews():
		f.rebase(f.edit.File.Digest().String())
	default:
		f.IsEdited = current != f.EmptiedStamp
		return saveErr
	}
	return errors.Join(saveErr, t.saveBase(f, table))
}

// saveBase stores the entries of a new base. If they cannot be found, the base remains unknown.
func (t *Tracker) saveBase(f *TrackedFile, table *fsm.Table) error {
	if !f.isBaseUnsaved {
		return nil
	}
	var err error
	if t.store.hasVersion(f.Table, f.Digest) {
		err = t.store.promoteVersion(f.Table, f.Digest)
	} else if base := t.findBase(f, table); base != nil {
		err = t.store.saveBase(f.Table, base)
	}
	if err != nil {
		return err
	}
	f.isBaseUnsaved = false
	return nil
}

// findBase returns the entries of the base, or nil if neither the table nor the file still has them.
func (t *Tracker) findBase(f *TrackedFile, table *fsm.Table) *packed.Table {
	if entries := table.Permanent(); f.matchesBase(entries) {
		return entries
	}
	if entries, err := t.Read(f.AdoptedFile); err == nil && f.matchesBase(entries) {
		return entries
	}
	return nil
}

func (o Original) matchesBase(entries *packed.Table) bool {
	return entries.Digest().String() == o.Digest
}

// readEdit reads a new version of a file, and compares it with the table. A version that the agent cannot read counts as an edit too, because
// root may be able to carry it over.
func (t *Tracker) readEdit(f *TrackedFile, current Stamp, table *fsm.Table) {
	entries, _ := t.Read(f.AdoptedFile)
	f.pendingEdit = pendingEdit{
		editStamp: current,
		edit:      t.store.EditOf(f.Original, entries),
	}
	f.compareWith(table)

	// An acknowledgement lasts as long as the file has no entries, however often a deployment writes it.
	if entries != nil && f.EmptiedStamp != (Stamp{}) {
		f.EmptiedStamp = Stamp{}
		if f.edit.LeavesNoEntries(table.Type) {
			f.EmptiedStamp = current
		}
	}
}

// compareWith makes the trial merge. It stays empty if the file has the entries of its base, as after an edit of a comment.
func (f *TrackedFile) compareWith(table *fsm.Table) {
	f.tableVersion = table.Version
	if f.edit.File != nil && !f.matchesBase(f.edit.File) {
		f.merge = f.edit.ApplyTo(table)
	}
}

// hasNews reports whether the trial merge has found anything to tell the operator.
func (f *TrackedFile) hasNews() bool {
	if f.WasRemoved {
		return len(f.merge.Added) > 0
	}
	return !f.merge.IsEmpty()
}

// restamp accepts the version that was read as unchanged, and keeps the base. digest is that of its entries, or empty if they are unknown.
func (f *TrackedFile) restamp(digest string) {
	f.Stamp = f.editStamp
	f.TextDigest = digest
	f.pendingEdit = pendingEdit{}
}

// rebase makes the edited version the base. digest is that of its entries, or empty if they are unknown.
func (f *TrackedFile) rebase(digest string) {
	f.restamp(digest)
	f.Digest = digest
	f.WasRemoved = false
	f.WasRebuilt = false
	f.IsPartlyMerged = false
	f.EmptiedStamp = Stamp{}
	f.isBaseUnsaved = true
}

// StampOf returns the stamp that a file has now.
func StampOf(path string) (Stamp, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Stamp{}, err
	}
	return Stamp{Size: info.Size(), Modified: info.ModTime().UnixNano()}, nil
}

// ReadOriginal is like ReadEntries, but also reads a database without source text.
func ReadOriginal(ctx context.Context, postfix postcmd.Postfix, file api.AdoptedFile) (*packed.Table, error) {
	name, isDatabase := dbfile.ParseName(file.Database)
	if !isDatabase {
		return ReadEntries(file)
	}
	format := dict.SourceOptions{Verbatim: true, NoUTF8: file.NoUTF8, Aliases: dbfile.IsAliases(ctx, postfix, name)}
	text, err := dbfile.Text(ctx, postfix, name, format)
	if err != nil {
		return nil, err
	}
	content, _, err := dict.LoadSource(bytes.NewReader(text), format)
	if err != nil {
		return nil, err
	}
	return packed.Build(content.All())
}

// ReadEntries returns the entries that Postfix would get from the text of a file.
func ReadEntries(file api.AdoptedFile) (*packed.Table, error) {
	if file.Database != "" {
		return nil, errors.New("it is a database without source text")
	}
	text, err := openRegular(file.Path)
	if err != nil {
		return nil, err
	}
	defer text.Close()
	typ, options := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: file.NoUTF8}.ForType(file.Type)
	content, _, err := pattern.Load(text, typ, options)
	if err != nil {
		return nil, err
	}
	return packed.Build(content.All())
}

func openRegular(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // Without O_NONBLOCK, opening a FIFO would block.
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, errors.New("it is not a regular file")
	}
	return file, nil
}

// HasSourceText reports whether a type of table has its entries in a text file.
func HasSourceText(tableType string) bool {
	return dict.DatabaseSuffix(tableType) != "" || tableType == "texthash" || dict.IsPattern(tableType)
}
