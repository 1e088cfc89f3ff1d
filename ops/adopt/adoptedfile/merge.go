package adoptedfile

// When somebody edits a migrated file, such as /etc/postfix/virtual, the agent merges the edit into the raft table in three steps:
//
//  1. PlanMerge reads the files and computes the merged table.
//  2. The caller writes that table to the cluster.
//  3. SaveMerge stores the new merge base (mergesave.go).
//
// This file has the first step. If any step fails, the caller passes the error to SetMergeError.
//
// Invariant: planning writes nothing. After a crash before step 3, the merge is planned again, and finds the edit in the table or in its
// history.

import (
	"slices"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// A MergeRequest has the inputs of a merge that the tracker cannot read from the disk.
type MergeRequest struct {
	Table   *fsm.Table // the raft table as it is now
	History KeyHistory // its changes since the last merge of the file

	// HasOtherOwner is true if a source or a watched file fills the table, and would revert a merge.
	HasOtherOwner bool

	// SettledStat is the size and time of a version that has stayed unchanged for long enough to be complete. It is zero if there is none.
	SettledStat fsutil.Stat

	Now time.Time // tells how old the changes in History are
}

// A Merge is the plan for the edit of one file.
type Merge struct {
	File    *TrackedFile
	Table   *fsm.Table    // the raft table before the merge
	Entries *packed.Table // its permanent entries after the merge

	// RepeatedKeys are edited keys that the merge skips, because the table has already had their new values and has changed again since.
	RepeatedKeys []string

	// The rest is what SaveMerge stores.
	contents  fileContents // from which the merge was planned
	state     MergeState
	effective *packed.Table // the entries with which the next merge compares the database
	lastMerge LastMerge
}

// ChangesTable reports whether the merge needs a write.
func (m *Merge) ChangesTable() bool {
	return m.Entries.Digest() != m.Table.Permanent().Digest()
}

// MayMerge reports whether a new version of a file could change its table. It reads no entries, and is safe for concurrent use.
func (t *Tracker) MayMerge(o Original) bool {
	if CheckReadable(o.Path) != nil || t.CheckWriters(o.paths()...) != nil || t.store.expectsOwnWrite(o) {
		return false
	}
	if o.LastMerge.isKnown() {
		return true
	}

	// Without an earlier merge, a changed database cannot be recognized, so only a changed text counts.
	textStat, _ := fsutil.StatOf(o.Path) // CheckReadable has just opened the file.
	return textStat != o.Stat
}

// paths returns the path of the text, and each path that its database may have.
func (o Original) paths() []string {
	return append([]string{o.Path}, databaseFiles(o.IndexedAs)...)
}

// PlanMerge returns what the agent should do with the present version of a file. Its error completes the sentence "The agent does not
// merge the file, because ...".
func (t *Tracker) PlanMerge(f *TrackedFile, request MergeRequest) (*Merge, error) {
	contents := t.readContents(f.Original, f.lastRead)
	f.lastRead = contents
	if contents.err != nil {
		return nil, contents.err
	}
	e, err := prepareEdit(f.Original, contents, request, t.chooseScope(f.Original, contents, request))
	if err != nil {
		return nil, err
	}
	if e.scope == additionsUntilSettled && !endsWithNewline(f.Path, contents.stats.Text.Size) {
		return nil, errBeingWritten
	}

	result := e.merge()
	merge := &Merge{
		File:         f,
		Table:        request.Table,
		Entries:      result.entries,
		RepeatedKeys: result.review.repeatedKeys,
		contents:     contents,
		state:        result.state,
	}
	merge.lastMerge, merge.effective = nextLastMerge(f.Original, contents.stats, e, result)
	if merge.ChangesTable() {
		if err := t.CheckWriters(f.paths()...); err != nil {
			return nil, err
		}
	}
	return merge, nil
}

// prepareEdit collects the input of the merge. It fails if the file must be left to an operator.
func prepareEdit(o Original, contents fileContents, request MergeRequest, scope scope) (edit, error) {
	facts := o.Facts(contents.saved, contents.text)
	facts.Table = request.Table.Permanent()
	facts.TableType = request.Table.Type
	if err := facts.checkMergeable(); err != nil {
		return edit{}, err
	}
	if facts.PreviousFile == nil {
		facts.PreviousFile = facts.Base // The saved versions are lost, and the unchanged text has replaced only the merge base.
	}
	previousEffective := contents.previousEffective
	if previousEffective == nil {
		previousEffective = contents.effective // With nothing to compare, the database counts as unchanged.
	}
	return edit{
		text:              contents.text,
		effective:         contents.effective,
		previousEffective: previousEffective,
		table:             facts.Table,
		saved:             facts.MergeState,
		tableType:         facts.TableType,
		scope:             scope,
		isRecreated:       facts.IsRecreated,
		isRebuilt:         facts.IsRebuilt,
		isBareDatabase:    o.Database != "",
		history:           request.History,
		lastMergeIndex:    min(o.LastMerge.Index, request.Table.Version), // A cluster that was formed again has lower indexes.
		now:               request.Now,
	}, nil
}

// nextLastMerge describes the version that counts as merged from now on, and returns its effective entries.
func nextLastMerge(o Original, stats Stats, e edit, result editResult) (LastMerge, *packed.Table) {
	if e.scope == additionsUntilSettled {
		// The previous version stays the last merged one, so that the present one is merged again once it has settled.
		unfinished := o.LastMerge
		unfinished.Index = result.review.index
		return unfinished, e.previousEffective
	}

	// A difference between the database and the text starts a warning only if this edit has caused it.
	unmergedKeys := e.unmergedDatabaseKeys(result)
	isChangedInDatabase := func(key string) bool { return valueOf(e.effective, key) != valueOf(e.previousEffective, key) }
	startsWarning := slices.ContainsFunc(unmergedKeys, isChangedInDatabase)
	continuesWarning := o.LastMerge.HasUnmergedKeys && len(unmergedKeys) > 0

	finished := LastMerge{
		Stats:           stats,
		Digest:          e.effective.Digest().String(),
		NewestTime:      max(o.newestMergedTime(), o.effectiveStatIn(stats).Modified),
		Index:           result.review.index,
		HasUnmergedKeys: startsWarning || continuesWarning,
	}
	return finished, e.effective
}
