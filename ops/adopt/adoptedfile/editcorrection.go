package adoptedfile

// A three-way merge compares the file with the merge base, and with the previous file, which is the text of the last merge. It cannot see
// what has happened to the raft table in between. So the agent looks each edited key up in the history of the table (edithistory.go), and
// this file corrects the input of the merge accordingly. Suppose that the file changes info@ from ann to bob:
//
//	the key is   history of the table            merge base   previous file   effect
//	ordinary     none                            ann          ann             bob is written
//	repeated     a deployment wrote bob, and     bob          bob             nothing is written
//	             somebody changed it again
//	doubtful     a person wrote bob, and         ann          bob             nothing is written, and the status warns
//	             somebody changed it again
//	undone       only an undo has set it to eve  eve          ann             bob is written, without a conflict

import "postraft/fsm/packed"

// correctByHistory returns the input of a merge, with the merge base and the previous file of the table above.
func correctByHistory(input MergeInput, review historyReview) MergeInput {
	corrected := input
	corrected.Base = baseWithRepeatedEdits(input, review)
	corrected.Base = withKeysFrom(input.TableType, corrected.Base, input.Table, review.undoneKeys)

	corrected.PreviousFile = withKeysFrom(input.TableType, input.PreviousFile, input.File, review.repeatedKeys)
	corrected.PreviousFile = withKeysFrom(input.TableType, corrected.PreviousFile, input.File, review.doubtfulKeys)
	if len(review.doubtfulKeys) > 0 {
		corrected.IsPartlyMerged = true
	}
	return corrected
}

// baseWithRepeatedEdits returns the merge base, plus the edits that the table has already received from a deployment.
func baseWithRepeatedEdits(input MergeInput, review historyReview) *packed.Table {
	return withKeysFrom(input.TableType, input.Base, input.File, review.repeatedKeys)
}
