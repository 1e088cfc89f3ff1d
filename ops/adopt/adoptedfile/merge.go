package adoptedfile

// This file connects the agent's merge of one file to the disk. The caller writes the table, between these two steps:
//
//  1. PlanMerge reads the text, the database and the saved versions, and computes the merged table (edit.go).
//  2. SaveMerge records that the table has got it. If either step or the write fails, the caller passes the error to SetObstacle.
//
// Invariant: nothing is saved before the table has the edit. After a crash in between, the merge is planned again, and finds the edit in
// the table or in its history.
//
// A merge that has met an obstacle is planned again every few seconds. It then reads no file, unless one has changed.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

var errBeingWritten = errors.New("it is still being written")

// Circumstances are what the caller knows about a merge.
type Circumstances struct {
	Table   *fsm.Table
	History History // since Original.LastMerge.Index

	HasOtherOwner bool        // a source or a watched file fills the table
	SettledStat   fsutil.Stat // the EffectiveStat of a version that has stayed unchanged for long enough; zero if there is none
}

// A Merge is the plan for the edit of one file.
type Merge struct {
	File  *TrackedFile
	Table *fsm.Table // the version on which the plan rests

	Entries      *packed.Table // the permanent entries that the table is to get
	RepeatedKeys []string      // the table has had their edit before, so they are not written again

	state     MergeState
	effective *packed.Table
	lastMerge LastMerge
}

// ChangesTable reports whether the merge needs a write.
func (m *Merge) ChangesTable() bool {
	return m.Entries.Digest() != m.Table.Permanent().Digest()
}

// A snapshot has the entries of all files that a merge needs.
type snapshot struct {
	stats     Stats
	text      *packed.Table
	effective *packed.Table
	err       error // why text and effective are nil

	digests           []string // of the saved versions
	saved             MergeState
	previousEffective *packed.Table // nil if it is unknown
}

// hasDatabaseEdit reports whether the database is known to have changed, and to differ from the text.
func (s snapshot) hasDatabaseEdit() bool {
	if s.err != nil || s.previousEffective == nil {
		return false
	}
	return s.effective.Digest() != s.previousEffective.Digest() && s.effective.Digest() != s.text.Digest()
}

// MayMerge reports whether a new version of a file could change its table. It reads no entries, and is safe for concurrent use.
func (t *Tracker) MayMerge(o Original) bool {
	if CheckReadable(o.Path) != nil || t.CheckWriters(o.paths()...) != nil || t.store.expectsOwnWrite(o) {
		return false
	}
	if o.LastMerge.isKnown() {
		return true
	}
	text, _ := fsutil.StatOf(o.Path) // The file has just been opened.
	return text != o.Stat
}

// paths returns the text, and the files that its database may have.
func (o Original) paths() []string {
	return append([]string{o.Path}, databaseFiles(o.IndexedAs)...)
}

// PlanMerge returns what the agent should do with the present version of a file. Its error completes the sentence "The agent does not
// merge the file, because ...".
func (t *Tracker) PlanMerge(f *TrackedFile, c Circumstances) (*Merge, error) {
	files := t.readSnapshot(f)
	f.snapshot = files
	if files.err != nil {
		return nil, files.err
	}
	e := edit{
		facts:             f.Facts(files.saved, files.text),
		effective:         files.effective,
		previousEffective: files.previousEffective,
		isBareDatabase:    f.Database != "",
		scope:             t.chooseScope(f.Original, files, c),
		history:           c.History,
		lastMergeIndex:    min(f.LastMerge.Index, c.Table.Version), // A cluster that was formed again has lower indexes.
	}
	e.facts.Table = c.Table.Permanent()
	e.facts.TableType = c.Table.Type
	if e.previousEffective == nil {
		e.previousEffective = files.effective
	}
	if err := e.facts.checkMergeable(); err != nil {
		return nil, err
	}
	if e.scope == additionsForNow && !endsWithNewline(f.Path, files.stats.Text.Size) {
		return nil, errBeingWritten
	}

	merge := newMerge(f, c.Table, e)
	if merge.ChangesTable() {
		if err := t.CheckWriters(f.paths()...); err != nil {
			return nil, err
		}
	}
	return merge, nil
}

// chooseScope decides how much of a version may be merged.
func (t *Tracker) chooseScope(o Original, files snapshot, c Circumstances) scope {
	stat := o.effectiveOf(files.stats)
	isFromBackup := stat.Modified < o.newestMergedTime()
	switch {
	case c.HasOtherOwner, isFromBackup, t.store.expectsOwnWrite(o):
		return noChanges
	case files.previousEffective == nil:
		return additionsOnly
	case o.IsTextTable() && stat != c.SettledStat:
		return additionsForNow
	default:
		return allChanges // A database needs no wait, because postmap(1) locks it while it writes.
	}
}

// newestMergedTime returns the latest modification time among the merged versions of a file. A time in the future does not count, because
// it would make every edit until then look older.
func (o Original) newestMergedTime() int64 {
	newest := max(o.LastMerge.NewestTime, o.effectiveOf(o.LastMerge.Stats).Modified)
	if newest > time.Now().UnixNano() {
		return 0
	}
	return newest
}

func newMerge(f *TrackedFile, table *fsm.Table, e edit) *Merge {
	result := e.merge()
	merge := &Merge{
		File:         f,
		Table:        table,
		Entries:      result.entries,
		RepeatedKeys: result.repeatedKeys,
		state:        result.state,
		effective:    e.previousEffective,
		lastMerge:    f.LastMerge,
	}
	merge.lastMerge.Index = result.index
	if e.scope == additionsForNow {
		return merge // The same version is merged again once it has settled.
	}

	// An old difference of the database, which this edit has not caused, needs no warning.
	unmergedKeys := e.unmergedDatabaseKeys(result)
	isNewDifference := func(key string) bool { return valueOf(e.effective, key) != valueOf(e.previousEffective, key) }
	staysUnmerged := f.LastMerge.HasUnmergedKeys && len(unmergedKeys) > 0

	merge.effective = e.effective
	merge.lastMerge = LastMerge{
		Stats:           f.snapshot.stats,
		Digest:          e.effective.Digest().String(),
		NewestTime:      max(f.newestMergedTime(), f.effectiveOf(f.snapshot.stats).Modified),
		Index:           result.index,
		HasUnmergedKeys: staysUnmerged || slices.ContainsFunc(unmergedKeys, isNewDifference),
	}
	return merge
}

// SaveMerge records that the table has the entries of a merge. index is that of the write, or 0 if none was needed.
func (t *Tracker) SaveMerge(merge *Merge, index uint64) error {
	f := merge.File
	before := f.Original
	after := before
	after.markSaved(merge.state, f.snapshot.text, f.snapshot.stats.Text)
	after.LastMerge = merge.lastMerge
	after.LastMerge.Index = cmp.Or(index, after.LastMerge.Index)

	if !slices.Equal(before.versionDigests(), after.versionDigests()) {
		if err := t.store.saveVersions(f.Table, merge.state.Base, merge.state.PreviousFile, merge.effective); err != nil {
			return err
		}
		f.cache = fileCache{}
	}
	if before.IsPartlyMerged != after.IsPartlyMerged {
		f.cache = fileCache{}
	}
	f.Original = after
	if err := t.saveList(); err != nil {
		return err
	}
	t.store.deleteReplacedVersions(before, after)

	f.obstacle = nil
	if !after.LastMerge.HasUnmergedKeys {
		f.snapshot = snapshot{} // The entries can take much memory.
	}
	return nil
}

// SetObstacle records why the merge of a file has failed, for its warning.
func (f *TrackedFile) SetObstacle(err error) {
	f.obstacle = err
}

// NeedsRetry reports whether the last merge of a file has left something that a change of the table or of the host could resolve.
func (f *TrackedFile) NeedsRetry() bool {
	isUnreadable := f.snapshot.err != nil && f.snapshot.stats != Stats{} // The same version is not read again.
	return !isUnreadable && (f.obstacle != nil || f.LastMerge.HasUnmergedKeys)
}

// readSnapshot reads the files that have changed since the previous snapshot.
func (t *Tracker) readSnapshot(f *TrackedFile) snapshot {
	stats, err := f.currentStats()
	if err != nil {
		return snapshot{err: fmt.Errorf("it cannot be read: %w", err)}
	}
	files := f.snapshot
	if stats != files.stats {
		files = t.readFiles(f.Original, stats)
	}
	if files.err == nil && !slices.Equal(files.digests, f.versionDigests()) {
		files.digests = f.versionDigests()
		files.saved = t.store.MergeState(f.Original)
		files.previousEffective = files.saved.Base
		if f.LastMerge.Digest != f.Digest {
			files.previousEffective = t.store.version(f.Table, f.LastMerge.Digest)
		}
	}
	files.saved.IsPartlyMerged = f.IsPartlyMerged
	return files
}

// readFiles reads the text and the database, whose stats have just been taken.
func (t *Tracker) readFiles(o Original, stats Stats) snapshot {
	text, err := t.Read(o.AdoptedFile)
	if err != nil {
		return snapshot{stats: stats, err: fmt.Errorf("it cannot be read: %w", err)}
	}
	if after, _ := fsutil.StatOf(o.Path); after != stats.Text {
		return snapshot{err: errBeingWritten}
	}
	if o.IndexedAs == "" {
		return snapshot{stats: stats, text: text, effective: text}
	}
	effective, err := t.Read(o.database())
	if err != nil {
		return snapshot{stats: stats, err: fmt.Errorf("its indexed file cannot be read: %w", err)}
	}
	return snapshot{stats: stats, text: text, effective: effective}
}

// endsWithNewline reports whether the first size bytes of a file end with a complete line.
func endsWithNewline(path string, size int64) bool {
	file, err := openRegular(path)
	if err != nil {
		return false
	}
	defer file.Close()
	last := make([]byte, 1)
	_, err = file.ReadAt(last, size-1)
	return err == nil && last[0] == '\n'
}
