package adoptedfile

// A three-way merge sees only the present table. That is not enough if one edit arrives twice, or if it was undone:
//
//	what happens to info@                  file   table   the merge alone would
//	mx1 merges a deployed edit             bob    bob
//	somebody undoes that                   bob    ann
//	the deployment reaches mx2 late        bob    ann     write bob again: a repeated edit
//	somebody edits the line again on mx1   eve    ann     report a conflict: an edit after an undo
//
// An edit is also repeated if the agent dies after its commit, before it has saved the merge base. This file finds both kinds of keys.
//
// A new edit can look like a repeated one: somebody has deleted jobs@ from the table, and a colleague adds the same line to the file. If
// the agent left that out in silence, the mail would bounce unnoticed. So it is silent only if a deployment can explain the edit, and
// otherwise treats the key as dormant, which the status reports.

import (
	"time"

	"postraft/fsm"
)

// maxDeploymentTime is how long a deployment may take to reach its last relay.
const maxDeploymentTime = 24 * time.Hour

// A historyReview is what the history of a table says about the changed keys of a file.
type historyReview struct {
	repeatedKeys []string // the table has had the file's new value since the last merge, and no longer has it
	doubtfulKeys []string // like repeatedKeys, but no recent deployment has written that value
	undoneKeys   []string // the table differs from the merge base only because of undos

	// index is the highest Raft index at which the table has got one of the file's new values, and at least that of the last merge.
	index uint64
}

// review looks up the changed keys of a file.
func (h tableHistory) review(input MergeInput, changed []string) historyReview {
	file := keysOf(input.TableType, input.File)
	base := keysOf(input.TableType, input.Base)
	table := keysOf(input.TableType, input.Table)

	review := historyReview{index: h.lastMergeIndex}
	for _, key := range changed {
		inFile := valueOf(file, key)
		inBase := valueOf(base, key)
		inTable := valueOf(table, key)
		write := h.changes.lastWrite(key, inFile)
		hasHadValue := write.index > h.lastMergeIndex
		review.index = max(review.index, write.index)
		switch {
		case inFile == inTable, inFile == inBase:
			// A merge writes nothing for this key anyway.
		case hasHadValue && write.isRecentDeployment(h.now):
			review.repeatedKeys = append(review.repeatedKeys, key)
		case hasHadValue:
			review.doubtfulKeys = append(review.doubtfulKeys, key)
		case h.changes.isChangedOnlyByUndos(key, inBase, inTable):
			review.undoneKeys = append(review.undoneKeys, key)
		}
	}
	return review
}

// isRecentDeployment reports whether a change has come from a file whose copies may still be on their way to the relays.
func (c keyChange) isRecentDeployment(now time.Time) bool {
	isFromFile := c.way == fsm.WayMerge || c.way == fsm.WayImport || c.way == fsm.WayApply
	return isFromFile && now.Sub(c.time) < maxDeploymentTime
}
