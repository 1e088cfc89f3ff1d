package exporter

// A revert exports each raft table to the source file of its original table, such as /etc/postfix/virtual. The source file may contain lines
// that were never imported: somebody has added them after the migration, or before it without running postmap. The export removes or
// overwrites these lost lines, so the operator must learn that only a backup still contains them.
//
// Three versions of the table are compared:
//
//	imported   source file   exported
//	ann 1      ann 1         ann 2      not lost: the line was imported, and the cluster has changed it since
//	           bob 1         bob 1      not lost: somebody has added the same entry to the raft table
//	           eve 1                    lost
//	joe 1      joe 2         joe 1      lost

import (
	"bytes"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// keysOfLostLines returns the keys of the lost lines of a table. The result is empty if the imported entries are unknown, and for a table of
// patterns, such as regexp.
func (e *Export) keysOfLostLines(t *plan.Table) []string {
	// The agent tracks each original file, and saves the imported entries in its data directory.
	original := e.trackedOriginal(t)
	agentStore := adoptedfile.Store(e.revert.Observed.AgentDataDir())
	imported := agentStore.MergeState(original).Base
	if imported == nil || original.WasRemoved || dict.IsPattern(t.Name.Type) {
		return nil
	}
	inSourceFile, err := adoptedfile.ReadEntries(original.AdoptedFile)
	if err != nil {
		return nil // Without a readable source file, there are no lines to compare.
	}
	var keys []string
	for edit := range fsm.Diff(imported, inSourceFile) {
		isInSourceFile := edit.New != nil
		exportedValue, _ := e.contents[t].entries.Get(edit.Key)
		if isInSourceFile && !bytes.Equal(edit.New, exportedValue) {
			keys = append(keys, string(edit.Key))
		}
	}
	return keys
}

// warnOfLostLines adds a note about the lost lines to the preview of a revert.
func (e *Export) warnOfLostLines(t *plan.Table) {
	if isUpToDate(t) {
		return // The export does not rewrite the source file.
	}
	if e.trackedOriginal(t).IsEdited {
		return // The agent has reported the edit, so the table already has a note.
	}
	if keys := e.keysOfLostLines(t); len(keys) > 0 {
		t.AddNote(fmt.Sprintf("its text has lines that the raft table lacks, and that stay only in a backup: %s; "+
			"to keep them, first add them with postraft put", verify.Abridge(keys)))
	}
}
