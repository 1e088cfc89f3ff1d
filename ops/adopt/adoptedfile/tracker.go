package adoptedfile

// This file keeps the list of the migrated files on this host, and saves it so that it survives a restart.

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/base/private"
	"postraft/fsm"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// A Tracker follows the migrated files of a host. It is not safe for concurrent use.
type Tracker struct {
	// Files has the tracked files, by the name of their table. A caller may set IsRetired, for a file that Postfix reads again.
	Files map[string]*TrackedFile

	// CheckWriters returns an error unless only root can write some files. A caller may replace it.
	CheckWriters func(paths ...string) error

	findTable func(name string) *fsm.Table // returns nil if this host does not have the table yet
	store     Store
	lastSaved []byte // the list as the store has it
}

// A TrackedFile is one migrated file.
type TrackedFile struct {
	Original // the part that is saved
	Status   // what its last examination has found

	isMigrated bool // the record of a migrated Postfix instance names the file
	wasUnbuilt bool // the previous examination has set Status.Unbuilt
	cache      readCache
}

// OpenTracker returns a tracker with the files that the store has. After an error, the tracker is usable but empty.
func OpenTracker(store Store, findTable func(name string) *fsm.Table) (*Tracker, error) {
	originals, err := store.Originals()
	tracker := &Tracker{
		Files:        map[string]*TrackedFile{},
		CheckWriters: checkOnlyRootWrites,
		findTable:    findTable,
		store:        store,
	}
	tracker.lastSaved, _ = json.Marshal(originals) // They have just been decoded.
	for _, original := range originals {
		if !original.HasBase {
			original.upgradeAtStart(store)
		}
		tracker.Files[original.Table] = &TrackedFile{Original: original}
	}
	return tracker, err
}

// Track makes the entries that a migration has read from a file its base. It replaces any other file of the same table.
//
// After a permission error, the file is tracked nevertheless, because "postraft merge" runs as root and can still examine it.
func (t *Tracker) Track(file api.AdoptedFile) error {
	stat, err := fsutil.StatOf(file.Path)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	readAt := file.ReadAt
	file.ReadAt = time.Time{}
	tracked := &TrackedFile{Original: Original{AdoptedFile: file, Stat: stat, HasBase: true}}
	if previous := t.Files[file.Table]; previous != nil && previous.Path == file.Path && !previous.IsRetired {
		tracked.Permissions = previous.Permissions // The file that is there now may be a copy with looser permissions.
		tracked.Trail = previous.Trail
		tracked.isMigrated = previous.isMigrated
	}
	tracked.Trail = tracked.Trail.With(file.Digest)
	tracked.chooseIndex(time.Now())
	t.store.forgetOwnWrite(file.Table)
	t.Files[file.Table] = tracked

	// A user other than root cannot store the base. The agent then takes it from the table, or else reads the file.
	if table := t.findTable(file.Table); table != nil && hasDigest(table.Permanent(), file.Digest) {
		t.store.keepVersion(file.Table, table.Permanent()) // The next step notices a failure.
	}
	files, _ := tracked.Locate() // Without files, the stamp is zero.
	hasChangedSinceRead := !readAt.IsZero() && files.VersionStamp.Changed >= readAt.UnixNano()
	needsRead := hasChangedSinceRead || !t.store.hasVersion(file.Table, file.Digest)
	if !needsRead || CheckReadable(files.VersionPath) != nil {
		tracked.BaseStamp = files.VersionStamp
	}
	tracked.markSeen(files)
	return err
}

// SetOriginal tells the tracker which Postfix table, such as hash:/etc/postfix/virtual, a raft table has replaced. The type says whether
// Postfix has read the text or an indexed file.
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
	if file.IndexedAs == "" && dict.DatabaseSuffix(original.Type) != "" {
		// The stamp of the base was that of the text.
		file.IndexedAs = original.String()
		file.HasBase = false
		file.BaseStamp = fsutil.Stamp{}
		file.LastSeen = SeenVersion{}
		file.upgradeAtStart(t.store)
	}
}

// SetUnnamedOriginal is SetOriginal for a Postfix table whose name can no longer be found out. It relies on the type that has been stored.
// Without one, the file must be a text table, unless it has an indexed file.
func (t *Tracker) SetUnnamedOriginal(raftTable string) {
	file := t.Files[raftTable]
	if file == nil {
		return
	}
	hasIndexedFile := dbfile.FindFile("hash:"+file.Path) != "" // This name finds one of any usual type.
	if file.Layout() != TextOnly || !hasIndexedFile {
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
	original := Original{AdoptedFile: file}
	original.Stat, _ = fsutil.StatOf(file.Path) // It has just been opened.
	original.upgradeAtStart(t.store)
	t.Files[tableName] = &TrackedFile{Original: original}
}

// Sorted returns the files, sorted by the name of their table.
func (t *Tracker) Sorted() []*TrackedFile {
	var files []*TrackedFile
	for _, name := range slices.Sorted(maps.Keys(t.Files)) {
		files = append(files, t.Files[name])
	}
	return files
}

// NotePermissions updates the permissions of all files. The caller saves the list.
func (t *Tracker) NotePermissions() {
	for _, f := range t.Files {
		f.Permissions = f.CurrentPermissions()
	}
}

// Save writes the list to the store, if it has changed. After a failure, the next call tries again.
func (t *Tracker) Save() error {
	var originals []Original
	for _, f := range t.Sorted() {
		originals = append(originals, f.Original)
	}
	data, err := json.Marshal(originals)
	if err != nil {
		return err
	}
	if bytes.Equal(data, t.lastSaved) {
		return nil
	}
	if err := private.WriteFile(t.store.path(originalsFile), data); err != nil {
		return err
	}
	t.lastSaved = data
	return nil
}

// SaveAndTidy is like Save, and then deletes the stored versions that the files of some tables no longer need. It leaves those of other
// tables, because "postraft adopt" may just have stored them.
func (t *Tracker) SaveAndTidy(tables ...string) error {
	if err := t.Save(); err != nil {
		return err
	}
	var originals []Original
	for _, table := range tables {
		if f := t.Files[table]; f != nil {
			originals = append(originals, f.Original)
		}
	}
	if len(originals) == 0 {
		return nil
	}
	return t.store.deleteObsoleteVersions(originals...)
}

// PublishedTrail returns the versions that the file has had, for the other relays. It ends with the present version even if that is held,
// or two relays would wait for each other. It is nil if the present version is unknown, so that nobody waits for this relay.
func (f *TrackedFile) PublishedTrail() filemerge.Trail {
	switch {
	case f.IsMissing, f.NeedsRoot:
		return nil
	case f.Held == nil:
		return f.Trail
	case f.Held.Digest == "":
		return nil
	default:
		return f.Trail.With(f.Held.Digest)
	}
}
