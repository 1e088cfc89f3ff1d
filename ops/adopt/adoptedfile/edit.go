package adoptedfile

// After a migration, people keep editing /etc/postfix/virtual, and the agent merges their edits into the raft table. This file and its
// siblings compute such a merge, without side effects. The steps are:
//
//  1. Select the changes that the agent may merge. The result is the "accepted version": the previous text plus those changes.
//  2. Look the changed keys up in the history of the table, to find the edits that are repeated or were undone (edithistory.go).
//  3. Merge the accepted version into the table with Decide, the three-way merge.
//  4. Compute the merge base for the next edit.
//
// Steps 1 and 4 differ between tables with fixed keys (editkeys.go) and tables of patterns (editrules.go).
//
// Invariant: a change that the agent leaves out does not enter the merge base, so "postraft adopt --repair" can still merge it later.

import (
	"errors"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// The reasons for which the agent merges nothing of a file, and keeps its merge base.
var (
	errReplaced    = errors.New("it seems to be another file, such as the default of a package")
	errUnknownBase = errors.New("the entries of its last merge are unknown")
)

// An edit is the input of the merge of one file. These are the versions of its entries:
//
//	                                     now         at the last merge
//	/etc/postfix/virtual                 text        saved.PreviousFile
//	virtual.db, which Postfix would use  effective   previousEffective
//	the raft table                       table       saved.Base, as far as it came from this file
//
// For a type without a database, such as cidr, the effective entries are those of the text.
type edit struct {
	text              *packed.Table
	effective         *packed.Table
	previousEffective *packed.Table
	table             *packed.Table
	saved             MergeState

	tableType string // such as hash or cidr
	scope     scope  // which kinds of changes may be merged

	isRecreated    bool // the file was deleted, and a different one was created in its place
	isRebuilt      bool // postmap(1) has run while the text had older edits that were never merged
	isBareDatabase bool // the relay has only the database, so text is a copy of effective

	history        KeyHistory // of the table
	lastMergeIndex uint64     // the Raft index of the last merge
	now            time.Time
}

// An editResult is the output of the merge of one file.
type editResult struct {
	entries *packed.Table // the merged table
	state   MergeState    // the caller saves this once the table has got the entries
	review  historyReview // the result of step 2
}

// merge computes the merged table. The file must have passed checkMergeable.
func (e edit) merge() editResult {
	if dict.IsPattern(e.tableType) {
		return e.mergeRuleEdit()
	}
	return e.mergeKeyEdit()
}

// changedKeys returns the sorted keys that have changed since the last merge, either in the accepted version or in the database.
func (e edit) changedKeys(accepted *packed.Table) []string {
	inText := Compare(e.tableType, e.saved.PreviousFile, accepted)
	inDatabase := Compare(e.tableType, e.previousEffective, e.effective)
	keys := slices.Concat(inText.keys(), inDatabase.keys())
	slices.Sort(keys)
	return slices.Compact(keys)
}

// threeWayMerge merges the accepted version into the table, with a merge base that is corrected by the history.
func (e edit) threeWayMerge(accepted *packed.Table, review historyReview) Decision {
	// A repeated edit counts as merged already, so it is not written again.
	previousFile := withKeysFrom(e.tableType, e.saved.PreviousFile, accepted, review.repeatedKeys)
	base := e.baseWithRepeatedEdits(accepted, review)

	// A doubtful edit counts as seen but not as merged, which makes it dormant.
	previousFile = withKeysFrom(e.tableType, previousFile, accepted, review.doubtfulKeys)
	isPartlyMerged := e.saved.IsPartlyMerged || len(review.doubtfulKeys) > 0

	// An undo does not count as a change of the table, so the next edit of its key is no conflict.
	base = withKeysFrom(e.tableType, base, e.table, review.undoneKeys)

	return Decide(Facts{
		MergeState:  MergeState{Base: base, PreviousFile: previousFile, IsPartlyMerged: isPartlyMerged},
		File:        accepted,
		Table:       e.table,
		TableType:   e.tableType,
		IsRecreated: e.isRecreated,
		IsRebuilt:   e.isRebuilt,
	})
}

// baseWithRepeatedEdits returns the merge base with the edits that the table has already received in another way.
func (e edit) baseWithRepeatedEdits(accepted *packed.Table, review historyReview) *packed.Table {
	return withKeysFrom(e.tableType, e.saved.Base, accepted, review.repeatedKeys)
}

// markSeen returns the state that remembers a version of the text without merging it. Its differences from the merge base are no new edits
// from then on: the agent only warns of them, until an operator runs a repair.
func (s MergeState) markSeen(text *packed.Table) MergeState {
	isEdited := text.Digest() != s.PreviousFile.Digest()
	differsFromBase := text.Digest() != s.Base.Digest()
	return MergeState{
		Base:           s.Base,
		PreviousFile:   text,
		IsPartlyMerged: differsFromBase && (isEdited || s.IsPartlyMerged),
	}
}

// checkMergeable returns an error if the agent must leave a file to an operator.
func (f Facts) checkMergeable() error {
	if f.Base == nil {
		return errUnknownBase
	}
	f.MergeState = startingState(f)
	isEmptied := keysOf(f.TableType, f.File).Len() == 0 && len(keysDeletedOnlyFromFile(f)) > 0
	if f.isFileEdited() && (isEmptied || f.isFileReplaced()) {
		return errReplaced
	}
	return nil
}
