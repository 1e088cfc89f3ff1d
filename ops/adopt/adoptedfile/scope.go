package adoptedfile

// Not every new version of a file is a finished edit. It may be half written, restored from a backup, or months old. This file decides which
// kinds of changes the agent may merge from a version. Adding a key is the safest kind, because it overwrites nothing.

import "time"

// A scope says which changes of a version are merged.
type scope int

const (
	allChanges scope = iota

	// additionsUntilSettled is for a text that is still being written. Its other changes are merged once it has stopped changing.
	additionsUntilSettled

	// additionsOnly is for an edit of unknown age, as after an upgrade. Its other changes wait for "postraft adopt --repair".
	additionsOnly

	// noChanges is for a version that nobody has meant as an edit of the table. All its changes wait for a repair.
	noChanges
)

func (s scope) allowsOnlyAdditions() bool {
	return s == additionsUntilSettled || s == additionsOnly
}

// chooseScope decides how much of the present version of a file may be merged.
func (t *Tracker) chooseScope(o Original, contents fileContents, request MergeRequest) scope {
	stat := o.effectiveStatIn(contents.stats)
	isFromBackup := stat.Modified < o.newestMergedTime()
	switch {
	case request.HasOtherOwner, isFromBackup, t.store.expectsOwnWrite(o):
		return noChanges
	case contents.previous.database == nil:
		return additionsOnly
	case o.IsTextTable() && stat != request.SettledStat:
		return additionsUntilSettled
	default:
		return allChanges // A database needs no wait, because postmap(1) locks it while it writes.
	}
}

// newestMergedTime returns the latest modification time among the merged versions of a file. A time in the future does not count, because
// it would make every edit until then look older.
func (o Original) newestMergedTime() int64 {
	newest := max(o.LastMerge.NewestTime, o.effectiveStatIn(o.LastMerge.Stats).Modified)
	if newest > time.Now().UnixNano() {
		return 0
	}
	return newest
}
