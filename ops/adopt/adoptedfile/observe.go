package adoptedfile

// This file finds out whether a migrated file, such as /etc/postfix/virtual, has edits that its table lacks. It runs often, and a file may
// have a million lines, so each step is taken only if the previous one has left a doubt:
//
//  1. Get the stat of the file, which is its size and modification time. Most checks end here, because nobody has written the file.
//  2. Read the entries. The check ends here if the file was only touched, or has only got a new comment.
//  3. Compute what a merge would do to the table, without doing it.
//
// The result of step 2 is cached until the stat changes, and that of step 3 until the table changes too.

import (
	"errors"
	"io/fs"

	"postraft/fsm"
	"postraft/ops/host/fsutil"
)

// A fileCache has the results of the expensive steps for one version of a file. The zero value is empty.
type fileCache struct {
	stat         fsutil.Stat // of the file when it was read
	tableVersion uint64      // of the table when the file was last compared
	facts        MergeInput  // the input of the merge; step 2 sets its File, and step 3 its Table
	repair       Decision    // the result of the most complete merge, which "postraft adopt --repair" would make

	isRecorded bool // the store has what the comparison has found
}

func (c *fileCache) isReadable() bool {
	return c.facts.File != nil
}

func (c *fileCache) isCompared() bool {
	return c.facts.Table != nil
}

// changesTable reports whether the merge would change the table. The file must have been compared.
func (c *fileCache) changesTable() bool {
	return c.repair.Entries.Digest() != c.facts.Table.Digest()
}

// leavesEditsOut reports whether the file has edits that the merge would not give to the table.
func (c *fileCache) leavesEditsOut() bool {
	return len(c.repair.Conflicts) > 0 || len(c.repair.Skipped) > 0
}

// observe examines a file, and brings its cache up to date. An error is a failed write to the store, and leaves the observation valid.
func (t *Tracker) observe(f *TrackedFile, table *fsm.Table) (observation, error) {
	stat, err := fsutil.StatOf(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return observation{isMissing: true}, nil
	}
	if err != nil {
		return observation{isInaccessible: true}, nil
	}
	if t.isChanged(f, stat) {
		return t.observeEntries(f, stat, table), nil
	}

	// An unchanged file can still have older edits. Dormant ones begin to count once somebody runs Postfix's postmap(1) on the file.
	f.markUnchanged()
	storeErr := t.detectRebuild(f)
	if f.HasDormantEdits() || f.hasPendingEdits() {
		return t.observeEntries(f, stat, table), storeErr
	}
	return observation{isFullyMerged: true}, storeErr
}

// isChanged reports whether a file may have other entries than at its last merge, whose stat is f.Stat.
func (t *Tracker) isChanged(f *TrackedFile, stat fsutil.Stat) bool {
	if stat == f.Stat {
		return false
	}
	t.readIntoCache(f, stat)
	return stat != f.Stat
}

// readIntoCache reads a file, unless the cache has this version. A failure is cached too. If the file was only touched, f.Stat advances.
func (t *Tracker) readIntoCache(f *TrackedFile, stat fsutil.Stat) {
	if f.cache.stat == stat {
		return
	}
	f.cache = fileCache{stat: stat}
	entries, err := t.Read(f.AdoptedFile)
	if err != nil {
		return
	}
	if f.hasPreviousEntries(entries, stat) {
		f.markOnlyTouched(entries, stat)
	}
	f.cache.facts = f.MergeInput(t.store.MergeState(f.Original), entries)
}

// observeEntries compares the entries of a file with its table, if they can be read.
func (t *Tracker) observeEntries(f *TrackedFile, stat fsutil.Stat, table *fsm.Table) observation {
	t.readIntoCache(f, stat)
	if !f.cache.isReadable() {
		return observation{
			isEmptyAcknowledged: stat == f.EmptiedStat, // Any other version may have entries again.
			hasNewStat:          stat != f.Stat,
			hasPendingEdits:     f.hasPendingEdits(),
		}
	}

	if !f.cache.isCompared() || table.Version != f.cache.tableVersion {
		f.cache = compareWithTable(f.cache, table)
	}
	return observation{
		isReadable:          true,
		isEmptyAcknowledged: f.EmptiedStat != fsutil.Stat{},
		isEmptied:           f.cache.repair.IsEmptied,
		isRecreated:         f.cache.facts.IsRecreated,
		mergeChangesTable:   f.cache.changesTable(),
		mergeLeavesEditsOut: f.cache.leavesEditsOut(),
	}
}

// compareWithTable returns the cache for the same version of the file, and the given version of the table.
func compareWithTable(previous fileCache, table *fsm.Table) fileCache {
	facts := previous.facts
	facts.Table = table.Permanent()
	facts.TableType = table.Type

	asRepair := facts
	asRepair.IsRepair = true
	return fileCache{stat: previous.stat, tableVersion: table.Version, facts: facts, repair: Decide(asRepair)}
}
