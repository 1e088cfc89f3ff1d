package adoptedfile

// When somebody edits a migrated file, such as /etc/postfix/virtual, the agent merges the edit into the raft table in three steps:
//
//  1. PlanMerge reads the files and computes the merged table.
//  2. The caller writes that table to the cluster.
//  3. SaveMerge records what has been merged, so that the next merge finds only newer edits.
//
// This file has the first step. If any step fails, the caller passes the error to SetMergeError.
//
// Invariant: planning writes nothing. After a crash before step 3, the merge is planned again, and finds the edit in the table or in its
// history.

import (
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// A MergeRequest has the inputs of a merge that the tracker cannot read from the disk.
type MergeRequest struct {
	Table   *fsm.Table // the raft table as it is now
	History KeyHistory // its changes since the last merge of the file
	Now     time.Time  // tells how old the changes in History are

	// HasOtherOwner is true if a source or a watched file fills the table, and would revert a merge.
	HasOtherOwner bool

	// SettledStat is the size and time of a version that has stayed unchanged for long enough to be complete. It is zero if there is none.
	SettledStat fsutil.Stat
}

// A Merge is the plan for the edit of one file.
type Merge struct {
	File    *TrackedFile
	Table   *fsm.Table    // the raft table before the merge
	Entries *packed.Table // its permanent entries after the merge

	// RepeatedKeys are edited keys that the merge skips, because the table has already had their new values and has changed again since.
	RepeatedKeys []string

	record mergeRecord // what SaveMerge stores
}

// ChangesTable reports whether the merge needs a write.
func (m *Merge) ChangesTable() bool {
	return m.Entries.Digest() != m.Table.Permanent().Digest()
}

// PlanMerge returns what the agent should do with the present version of a file. Its error completes the sentence "The agent does not
// merge the file, because ...".
func (t *Tracker) PlanMerge(f *TrackedFile, request MergeRequest) (*Merge, error) {
	contents := t.readContents(f.Original, f.lastRead)
	f.lastRead = contents // A retry need not read an unchanged file again.
	if contents.err != nil {
		return nil, contents.err
	}

	scope := t.chooseScope(f.Original, contents, request)
	edit, err := prepareEdit(f.Original, contents, request, scope)
	if err != nil {
		return nil, err
	}
	mayBeHalfWritten := scope == additionsUntilSettled
	if mayBeHalfWritten && !endsWithNewline(f.Path, contents.stats.Text.Size) {
		return nil, errBeingWritten // The value in the last line may be cut short.
	}

	result := mergeEdit(edit)
	merge := &Merge{
		File:         f,
		Table:        request.Table,
		Entries:      result.entries,
		RepeatedKeys: result.review.repeatedKeys,
		record:       newMergeRecord(f.Original, contents.stats, edit, result),
	}

	// Whoever may write the file could otherwise change the table on all relays.
	if merge.ChangesTable() {
		if err := t.CheckWriters(f.paths()...); err != nil {
			return nil, err
		}
	}
	return merge, nil
}
