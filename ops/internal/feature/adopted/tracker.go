package adopted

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

// A tracker notices the edits of original files that their tables lack.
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
// A tracker is not safe for concurrent use.
type tracker struct {
	store Store
	table func(name string) *fsm.Table // see Config.Table
	files map[string]*trackedFile      // by table
	saved []Original                   // as the store has them

	// read returns the entries that a file has now.
	read func(api.AdoptedFile) (*packed.Table, error)
}

// A trackedFile is an Original with what the tracker keeps in memory only.
type trackedFile struct {
	Original
	pendingEdit

	isBaseUnsaved bool // the base is new, and saveBase has yet to store its entries
}

// A pendingEdit caches the comparison of an edited file, so that a check reads and merges only after a change. It is zero until the file
// differs from its base.
type pendingEdit struct {
	editStamp    stamp  // of the version that was read
	edit         Edit   // its File is nil if the agent cannot read the entries
	merge        Merge  // of edit and the table; zero without a File
	tableVersion uint64 // when the two were last compared
}

// openTracker returns a tracker with the files of earlier runs. After an error, it is usable but empty.
func openTracker(store Store, table func(string) *fsm.Table) (*tracker, error) {
	saved, err := store.Originals()
	t := &tracker{store: store, table: table, files: map[string]*trackedFile{}, saved: saved, read: ReadEntries}
	for _, o := range saved {
		t.files[o.Table] = &trackedFile{Original: o, isBaseUnsaved: !store.hasBase(o.Table)}
	}
	return t, err
}

// track makes the present version of a file its base. A file in a directory that the agent may not search is tracked despite the error,
// because a revert must know whether the table had a text.
func (t *tracker) track(file api.AdoptedFile) error {
	current, err := stampOf(file.Path)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	original := Original{AdoptedFile: file, stamp: current}
	if known := t.files[file.Table]; known != nil && known.Path == file.Path && !known.IsRetired {
		original.Permissions = known.Permissions
	}
	t.files[file.Table] = &trackedFile{Original: original, isBaseUnsaved: true}
	return err
}

// acknowledgeEmptied ends the report that the present version of a table's file has no entries.
func (t *tracker) acknowledgeEmptied(table string) error {
	f := t.files[table]
	if f == nil {
		return errors.New("the file is not tracked")
	}
	current, err := stampOf(f.Path)
	if err != nil {
		return err
	}
	f.EmptiedStamp = current
	f.pendingEdit = pendingEdit{} // The file is read again, in case it has just got entries.
	return nil
}

// discover tracks the original of a table, unless one is known. That is needed after the loss of the data directory.
func (t *tracker) discover(name string, original dict.Name) {
	table := t.table(name)
	if t.files[name] != nil || table == nil || !hasSourceText(original.Type) {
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
	t.track(file) // It fails only if the file has just been removed.
}

// sorted returns the files in the order of their tables.
func (t *tracker) sorted() []*trackedFile {
	var files []*trackedFile
	for _, name := range slices.Sorted(maps.Keys(t.files)) {
		files = append(files, t.files[name])
	}
	return files
}

// check updates IsEdited of all files, and the store. See Settings.Manages for isManaged.
func (t *tracker) check(isManaged func(api.AdoptedFile) bool) error {
	var errs []error
	var originals []Original
	for _, f := range t.sorted() {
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
func (t *tracker) save(originals []Original) error {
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
func (t *tracker) checkFile(f *trackedFile, table *fsm.Table) error {
	saveErr := t.saveBase(f, table)
	current, err := stampOf(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.WasRemoved = true
		f.pendingEdit = pendingEdit{}
		return saveErr
	case err != nil:
		return saveErr
	case f.stamp == stamp{}:
		f.stamp = current // The agent has never been able to see the file.
	}

	isNewVersion := current != f.stamp && current != f.editStamp
	if isNewVersion {
		t.readEdit(f, current, table)
		if f.edit.File != nil && f.isSameText(f.edit.File, current) {
			f.restamp(f.edit.File.Digest().String())
		}
	}
	if current == f.stamp {
		f.WasRemoved = false // The base itself may have been moved back.
		if current != f.EmptiedStamp {
			f.EmptiedStamp = stamp{}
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
func (t *tracker) saveBase(f *trackedFile, table *fsm.Table) error {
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
func (t *tracker) findBase(f *trackedFile, table *fsm.Table) *packed.Table {
	if entries := table.Permanent(); f.matchesBase(entries) {
		return entries
	}
	if entries, err := t.read(f.AdoptedFile); err == nil && f.matchesBase(entries) {
		return entries
	}
	return nil
}

func (o Original) matchesBase(entries *packed.Table) bool {
	return entries.Digest().String() == o.Digest
}

// readEdit reads a new version of a file, and compares it with the table. A version that the agent cannot read counts as an edit too, because
// root may be able to carry it over.
func (t *tracker) readEdit(f *trackedFile, current stamp, table *fsm.Table) {
	entries, _ := t.read(f.AdoptedFile)
	f.pendingEdit = pendingEdit{
		editStamp: current,
		edit:      t.store.EditOf(f.Original, entries),
	}
	f.compareWith(table)

	// An acknowledgement lasts as long as the file has no entries, however often a deployment writes it.
	if entries != nil && f.EmptiedStamp != (stamp{}) {
		f.EmptiedStamp = stamp{}
		if f.edit.LeavesNoEntries(table.Type) {
			f.EmptiedStamp = current
		}
	}
}

// compareWith makes the trial merge. It stays empty if the file has the entries of its base, as after an edit of a comment.
func (f *trackedFile) compareWith(table *fsm.Table) {
	f.tableVersion = table.Version
	if f.edit.File != nil && !f.matchesBase(f.edit.File) {
		f.merge = f.edit.ApplyTo(table)
	}
}

// hasNews reports whether the trial merge has found anything to tell the operator.
func (f *trackedFile) hasNews() bool {
	if f.WasRemoved {
		return len(f.merge.Added) > 0
	}
	return !f.merge.IsEmpty()
}

// restamp accepts the version that was read as unchanged, and keeps the base. digest is that of its entries, or empty if they are unknown.
func (f *trackedFile) restamp(digest string) {
	f.stamp = f.editStamp
	f.TextDigest = digest
	f.pendingEdit = pendingEdit{}
}

// rebase makes the edited version the base. digest is that of its entries, or empty if they are unknown.
func (f *trackedFile) rebase(digest string) {
	f.restamp(digest)
	f.Digest = digest
	f.WasRemoved = false
	f.WasRebuilt = false
	f.IsPartlyMerged = false
	f.EmptiedStamp = stamp{}
	f.isBaseUnsaved = true
}

func stampOf(path string) (stamp, error) {
	info, err := os.Stat(path)
	if err != nil {
		return stamp{}, err
	}
	return stamp{Size: info.Size(), Modified: info.ModTime().UnixNano()}, nil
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
