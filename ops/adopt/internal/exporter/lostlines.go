package exporter

// A revert overwrites the text of an original table, such as /etc/postfix/virtual, with the entries of its raft table. That text may have
// lines which the raft table never got: somebody has added them after the migration, or before it without running postmap. This file finds
// those lines, so that the operator learns where they remain.

import (
	"bytes"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/internal/feature/adopted"
)

// keysOfLostLines returns the keys of the lines that were never imported from the text of a table, and that an export would remove or change.
// The agent keeps the entries that were imported. Without those, or for a pattern table, the result is empty.
func (e *Export) keysOfLostLines(t *plan.Table) []string {
	original := e.trackedOriginal(t)
	imported := adopted.Store(e.revert.Observed.AgentDataDir()).Base(original)
	if imported == nil || dict.IsPattern(t.Name.Type) {
		return nil
	}
	inText, err := adopted.ReadEntries(original.AdoptedFile)
	if err != nil {
		return nil // The table has no text, or one that is replaced as a whole.
	}
	var keys []string
	for change := range fsm.Diff(imported, inText) {
		exported, _ := e.contents[t].entries.Get(change.Key)
		if change.New != nil && !bytes.Equal(change.New, exported) {
			keys = append(keys, string(change.Key))
		}
	}
	return keys
}

// warnOfLostLines adds a note to a table whose export will remove lines. An edit that the agent has reported has a note already.
func (e *Export) warnOfLostLines(t *plan.Table) {
	if isUpToDate(t) || e.trackedOriginal(t).IsEdited {
		return
	}
	if keys := e.keysOfLostLines(t); len(keys) > 0 {
		t.AddNote(fmt.Sprintf("its text has lines that the raft table lacks, and that stay only in a backup: %s; "+
			"to keep them, first add them with postraft put", verify.Abridge(keys)))
	}
}

// noteBackupOfLostLines adds a note that names the backup with the lines that an export removes. Call it before the text is written.
func (e *Export) noteBackupOfLostLines(t *plan.Table, backup string) {
	if keys := e.keysOfLostLines(t); len(keys) > 0 {
		t.AddNote(fmt.Sprintf("the lines that the raft table lacks are now only in %s: %s", backup, verify.Abridge(keys)))
	}
}
