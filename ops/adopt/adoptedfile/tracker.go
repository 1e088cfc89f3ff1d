package adoptedfile

// The agent merges most edits of a migrated file. Any other edit has no effect, and its author gets no error. So each host tracks its
// migrated files, and warns of such an edit.
//
// This file keeps the list of those files, checks each in turn, and saves the list so that it survives a restart. The warning about a
// file must last exactly as long as the file has an edit that its table lacks. A check never changes the file or the table.

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// A Tracker notices the edits of migrated files. It is not safe for concurrent use.
type Tracker struct {
	// Files has the tracked files, by the name of their table. A caller may set IsRetired, for a file that Postfix reads again.
	Files map[string]*TrackedFile

	// Read returns the entries that a file has now. A caller may replace it.
	Read func(api.AdoptedFile) (*packed.Table, error)

	// CheckWriters returns an error unless only root can write some files. A caller may replace it.
	CheckWriters func(paths ...string) error

	findTable func(name string) *fsm.Table // returns nil if this host does not have the table yet
	store     Store
	lastSaved []Original // the list as the store has it
}

// A TrackedFile is one migrated file.
type TrackedFile struct {
	Original // the part that is saved

	cache       fileCache // spares a check the work of the previous one
	mayLackBase bool      // the store may not have the file's merge base yet, which is a copy of its entries as they were imported

	isMigrated bool         // a migrated Postfix instance has used the file, so it is known whether it is a text table
	lastRead   fileContents // the files as the last merge has read them; it is kept while that merge must be tried again
	mergeErr   error        // why the last merge has not been made; nil if it has
}

// IsMigrated reports whether SetOriginal has named the file since the agent has started.
func (f *TrackedFile) IsMigrated() bool {
	return f.isMigrated
}

// OpenTracker returns a tracker with the files that the store has. After an error, the tracker is usable but empty.
func OpenTracker(store Store, findTable func(name string) *fsm.Table) (*Tracker, error) {
	originals, err := store.Originals()
	files := map[string]*TrackedFile{}
	for _, original := range originals {
		files[original.Table] = &TrackedFile{Original: original, mayLackBase: !store.hasBase(original.Table)}
	}
	tracker := &Tracker{
		Files:        files,
		Read:         ReadEntries,
		CheckWriters: checkOnlyRootWrites,
		findTable:    findTable,
		store:        store,
		lastSaved:    originals,
	}
	return tracker, err
}

// Track starts to follow the changes that a file gets from now on. It replaces any other file of the same table.
//
// After a permission error, the file is tracked nevertheless, because "postraft adopt" runs as root and can still examine it.
func (t *Tracker) Track(file api.AdoptedFile) error {
	stat, err := fsutil.StatOf(file.Path)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	original := Original{AdoptedFile: file, Stat: stat}
	previous := t.Files[file.Table]
	if previous != nil && previous.Path == file.Path && !previous.IsRetired {
		original.Permissions = previous.Permissions // The file that is there now may be a copy with looser permissions.
		original.LastMerge = previous.LastMerge
	} else {
		original.LastMerge = t.versionOfMigration(original)
		t.store.forgetOwnWrite(file.Table)
	}
	t.Files[file.Table] = &TrackedFile{Original: original, mayLackBase: true}
	return err
}

// versionOfMigration describes a file whose effective entries have just been imported.
func (t *Tracker) versionOfMigration(o Original) LastMerge {
	// The type of the database is not known yet. This name finds one of any usual type.
	database, _ := statOfDatabase("hash:" + o.Path)
	version := LastMerge{Stats: Stats{Text: o.Stat, Database: database}, Digest: o.Digest}
	if table := t.findTable(o.Table); table != nil {
		version.Index = table.Version
	}
	return version
}

// SetOriginal tells the tracker which Postfix table, such as hash:/etc/postfix/virtual, a raft table has replaced. The type says whether
// Postfix has read the text or a database.
func (t *Tracker) SetOriginal(raftTable string, original dict.Name) {
	file := t.Files[raftTable]
	if file == nil {
		return
	}
	if bareDatabase, isBare := dbfile.ParseName(file.Database); isBare {
		file.isMigrated = file.isMigrated || bareDatabase.Map == original.Map
		return
	}
	if file.Path != original.Map {
		return
	}
	file.isMigrated = true
	if dict.DatabaseSuffix(original.Type) != "" {
		file.IndexedAs = original.String()
	}
}

// SetUnnamedOriginal is SetOriginal for a Postfix table whose name can no longer be found out. It relies on the type that an earlier call
// of SetOriginal has stored. Without one, the file must be a text table, unless it has a database.
func (t *Tracker) SetUnnamedOriginal(raftTable string) {
	file := t.Files[raftTable]
	if file == nil {
		return
	}
	_, hasDatabase := statOfDatabase("hash:" + file.Path) // This name finds a database of any usual type.
	if !file.IsTextTable() || !hasDatabase {
		file.isMigrated = true
	}
}

// Discover rebuilds the list after the store was lost. If a table has no file yet, it tracks the file of the Postfix table that was
// migrated to it, such as hash:/etc/postfix/virtual. A file that cannot be opened is ignored.
func (t *Tracker) Discover(tableName string, postfixTable dict.Name) {
	table := t.findTable(tableName)
	if t.Files[tableName] != nil || table == nil {
		return
	}
	file, ok := describeFile(tableName, table, postfixTable)
	if !ok {
		return
	}
	if err := t.Track(file); err == nil { // It fails only if the file has just been removed.
		t.Files[tableName].LastMerge = LastMerge{} // The database may have other entries than the text.
	}
}

// AcknowledgeEmptied ends the warning that the file of a table has lost all its entries.
func (t *Tracker) AcknowledgeEmptied(tableName string) error {
	f := t.Files[tableName]
	if f == nil {
		return errors.New("the file is not tracked")
	}
	stat, err := fsutil.StatOf(f.Path)
	if err != nil {
		return err
	}
	f.EmptiedStat = stat

	// The next check reads the file again, in case it has just got new entries.
	f.cache = fileCache{}
	return nil
}

// Sorted returns the files, sorted by the name of their table.
func (t *Tracker) Sorted() []*TrackedFile {
	var files []*TrackedFile
	for _, name := range slices.Sorted(maps.Keys(t.Files)) {
		files = append(files, t.Files[name])
	}
	return files
}

// Check sets IsEdited of every file that needs a warning, clears it for the others, and saves the list. An error does not stop the
// check of the other files. isManaged reports the files that are kept in sync with their tables in another way.
func (t *Tracker) Check(isManaged func(api.AdoptedFile) bool) error {
	var errs []error
	for _, f := range t.Sorted() {
		f.Permissions = f.CurrentPermissions()
		state, err := t.checkFile(f, isManaged)
		f.IsEdited = state.needsWarning()
		errs = append(errs, err)
	}
	errs = append(errs, t.saveList())
	return errors.Join(errs...)
}

// checkFile returns the state of one file. Its errors are failed writes to the store, so the state is valid even then.
func (t *Tracker) checkFile(f *TrackedFile, isManaged func(api.AdoptedFile) bool) (fileState, error) {
	table := t.findTable(f.Table)
	if table == nil || f.IsRetired || isManaged(f.AdoptedFile) {
		return stateNotChecked, nil
	}
	baseErr := t.saveBase(f, table)
	observed, observeErr := t.observe(f, table)
	state := stateOf(observed)
	recordErr := t.record(f, state)
	return state, errors.Join(baseErr, observeErr, recordErr)
}

// saveList writes the list to the store, if it has changed. After a failure, the next check tries again.
func (t *Tracker) saveList() error {
	var originals []Original
	for _, f := range t.Sorted() {
		originals = append(originals, f.Original)
	}
	if slices.Equal(originals, t.lastSaved) {
		return nil
	}
	if err := t.store.saveOriginals(originals); err != nil {
		return err
	}
	t.lastSaved = originals
	return nil
}
