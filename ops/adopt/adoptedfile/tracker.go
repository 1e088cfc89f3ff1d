package adoptedfile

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
)

// A Tracker notices the edits of original files that their tables lack. It passes each changed file to Decide, reports what a merge would
// do, and saves the keys that are settled. Only the agent sees every state of a table, so "postraft adopt" cannot do the latter: an entry
// that was added to both sides, and then deleted from the table, would look like a new line of the text.
//
// Each check takes the first of these steps that applies to a file:
//
//	the file is missing or cannot be seen          it is not reported
//	its stat is unchanged, and no key is open      it is not read
//	the agent may not read it                      any change is reported (checkUnreadable)
//	otherwise                                      Decide compares it with its table (compare)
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

	mayLackImported bool // the store may not have the imported version yet
	isChecked       bool // see IsChecked

	// These fields spare a check the work of the previous one. They are zero while the file has nothing to compare.
	readStat     fsutil.Stat // of the file when it was read
	facts        Facts       // its Text is nil if the agent cannot read the file
	tableVersion uint64      // of facts.Table
	repair       Decision    // what "adopt --repair" would do
	additions    additionsCache
}

// IsChecked reports whether the last check has examined the file. It cannot do that while the node lacks the table.
func (f *TrackedFile) IsChecked() bool {
	return f.isChecked
}

// OpenTracker returns a tracker with the files of earlier runs. After an error, it is usable but empty.
func OpenTracker(store Store, table func(string) *fsm.Table) (*Tracker, error) {
	saved, err := store.Originals()
	t := &Tracker{store: store, table: table, Files: map[string]*TrackedFile{}, saved: saved, Read: ReadEntries}
	for _, o := range saved {
		t.Files[o.Table] = &TrackedFile{Original: o, mayLackImported: !store.hasImported(o.Table)}
	}
	return t, err
}

// Track starts to report the changes that a file gets from now on. A file in a directory that the agent may not search is tracked despite
// the error, because "postraft adopt" can examine it.
func (t *Tracker) Track(file api.AdoptedFile) error {
	current, err := fsutil.StatOf(file.Path)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	original := Original{AdoptedFile: file, Stat: current}
	if known := t.Files[file.Table]; known != nil && known.Path == file.Path && !known.IsRetired {
		original.Permissions = known.Permissions
	}
	t.Files[file.Table] = &TrackedFile{Original: original, mayLackImported: true}
	return err
}

// AcknowledgeEmptied ends the report that the present version of a table's file has no entries.
func (t *Tracker) AcknowledgeEmptied(table string) error {
	f := t.Files[table]
	if f == nil {
		return errors.New("the file is not tracked")
	}
	current, err := fsutil.StatOf(f.Path)
	if err != nil {
		return err
	}
	f.EmptiedStat = current
	f.dropCache() // The file is read again, in case it has just got entries.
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
		f.isChecked = false
		f.Permissions = f.CurrentPermissions()
		if table := t.table(f.Table); table != nil && !f.IsRetired && !isManaged(f.AdoptedFile) {
			errs = append(errs, t.saveImported(f, table))
			errs = append(errs, t.checkFile(f, table))
			f.isChecked = true
		}
		originals = append(originals, f.Original)
	}
	errs = append(errs, t.saveOriginals(originals))
	return errors.Join(errs...)
}

// saveOriginals stores the originals unless the store has them. After a failure, the next check tries again.
func (t *Tracker) saveOriginals(originals []Original) error {
	if slices.Equal(originals, t.saved) {
		return nil
	}
	if err := t.store.saveOriginals(originals); err != nil {
		return err
	}
	t.saved = originals
	return nil
}

// saveImported stores the imported version under its usual name. If nobody has saved it, the table or the file may still have its entries.
func (t *Tracker) saveImported(f *TrackedFile, table *fsm.Table) error {
	if f.mayLackImported && !t.store.hasVersion(f.Table, f.Digest) {
		entries := table.Permanent()
		if !hasDigest(entries, f.Digest) {
			entries, _ = t.Read(f.AdoptedFile) // After an error, the imported version remains unknown.
		}
		if hasDigest(entries, f.Digest) {
			if err := t.store.SaveVersion(f.Table, entries.All()); err != nil {
				return err
			}
		}
	}
	f.mayLackImported = false
	if !t.store.hasVersion(f.Table, f.Digest) {
		return nil
	}
	return t.store.renameToImported(f.Table, f.Digest)
}

// checkFile sets IsEdited of one file. It reads the file only if that has changed, or has an old difference.
func (t *Tracker) checkFile(f *TrackedFile, table *fsm.Table) error {
	current, err := fsutil.StatOf(f.Path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			f.WasRemoved = true
		} else {
			f.Stat = fsutil.Stat{} // This makes "postraft adopt" examine the file.
		}
		f.dropCache()
		return nil
	}

	if current != f.Stat {
		t.read(f, current, table)
	}
	var rebuildErr error
	if current == f.Stat {
		f.WasRemoved = false // The file may have been moved back.
		if current != f.EmptiedStat {
			f.EmptiedStat = fsutil.Stat{}
		}
		rebuildErr = t.detectRebuild(f)
		if !f.HasOldDifference() && !f.WasRebuilt && !f.IsPartlyMerged {
			f.dropCache()
			return rebuildErr
		}
		t.read(f, current, table)
	}

	if f.facts.Text == nil {
		f.checkUnreadable(table)
		return rebuildErr
	}
	return errors.Join(rebuildErr, t.compare(f, table))
}

// read fills the cache with the entries of a file and its saved versions, unless it has them already. If the file was only touched or
// copied, read accepts its new stat.
func (t *Tracker) read(f *TrackedFile, current fsutil.Stat, table *fsm.Table) {
	if current == f.readStat {
		return
	}
	f.dropCache()
	f.readStat = current
	f.tableVersion = table.Version
	text, err := t.Read(f.AdoptedFile)
	if err != nil {
		return
	}
	if f.isSeenText(text, current) {
		f.Stat = current
		f.TextDigest = text.Digest().String()
	}
	f.facts = f.Facts(t.store.Saved(f.Original), text)
}

func (f *TrackedFile) dropCache() {
	*f = TrackedFile{Original: f.Original, mayLackImported: f.mayLackImported}
}

// checkUnreadable reports any change of a file whose entries are unknown, because root may be able to merge it.
func (f *TrackedFile) checkUnreadable(table *fsm.Table) {
	isChanged := f.readStat != f.Stat
	if isChanged && f.Database != "" && table.Version != f.tableVersion {
		// The agent cannot compare a database without text. Sites import such a database from a job. The table has changed after
		// the file did, so that job has presumably run.
		f.Digest = ""
		f.TextDigest = ""
		f.IsPartlyMerged = false
		f.Stat = f.readStat
		return
	}
	f.IsEdited = (isChanged || f.WasRebuilt || f.IsPartlyMerged) && f.readStat != f.EmptiedStat
}

// compare decides on a file that has been read, and saves what has been settled.
func (t *Tracker) compare(f *TrackedFile, table *fsm.Table) error {
	if f.facts.Table != nil && table.Version == f.tableVersion {
		f.IsEdited = f.needsWarning()
		return nil
	}
	f.tableVersion = table.Version
	f.facts.Table = table.Permanent()
	f.facts.TableType = table.Type
	asRepair := f.facts
	asRepair.IsRepair = true
	f.repair = Decide(asRepair)

	// An acknowledgement lasts as long as the file has no entries, however often a deployment writes it.
	if !f.repair.IsEmptied {
		f.EmptiedStat = fsutil.Stat{}
	} else if f.EmptiedStat != (fsutil.Stat{}) {
		f.EmptiedStat = f.readStat
	}

	f.IsEdited = f.needsWarning()
	switch {
	case f.repair.IsEmptied, f.IsEdited && f.facts.Imported == nil:
		return nil // An unknown version stays unknown, so that adopt can tell the operator.
	case f.IsEdited:
		return t.saveVersions(f, f.repair.Settled)
	case f.facts.IsRecreated:
		return t.saveVersions(f, f.repair.Next) // Its later edits count again.
	default:
		return t.saveVersions(f, Decide(f.facts).Next)
	}
}

// needsWarning reports whether a repair would change the table, or has anything to tell the operator.
func (f *TrackedFile) needsWarning() bool {
	changesTable := f.repair.Entries.Digest() != f.facts.Table.Digest()
	switch {
	case f.facts.IsRecreated:
		// Removing a file is how an operator discards it. A package may create it again, which matters only if it has new entries.
		return changesTable
	case f.repair.IsEmptied:
		return f.readStat != f.EmptiedStat
	default:
		return changesTable || len(f.repair.Conflicts) > 0 || len(f.repair.Skipped) > 0
	}
}

// saveVersions makes next the saved versions of a file. It writes nothing if the store has them.
func (t *Tracker) saveVersions(f *TrackedFile, next Saved) error {
	file := next.Describe(f.AdoptedFile)
	lacksSeen := f.HasOldDifference() && !t.store.hasVersion(f.Table, f.TextDigest) // Only its digest may be stored.
	if file != f.AdoptedFile || lacksSeen {
		if err := t.store.replaceVersions(f.Original, next); err != nil {
			f.dropCache() // The next check tries again.
			return err
		}
	}
	f.AdoptedFile = file
	f.facts.Saved = next
	f.WasRebuilt = f.WasRebuilt && f.HasOldDifference()
	if hasDigest(f.facts.Text, f.TextDigest) {
		f.Stat = f.readStat
		f.WasRemoved = false
	}
	return nil
}
