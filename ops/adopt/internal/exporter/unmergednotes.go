package exporter

// A revert writes a raft table into its original file, such as /etc/postfix/virtual. This file collects what that file has beyond the raft
// table, from its text (unmerged.go) and from its database (unmergeddatabase.go).
//
// Invariant: the operator gets a note about each such entry, because this relay may afterwards answer differently from the others.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// findUnmergedLines returns the unmerged lines of an original table with fixed keys, which is to get the given entries. It adds notes about
// them to t.
func (e *Export) findUnmergedLines(ctx context.Context, t *plan.Table, entries *packed.Table) unmergedLines {
	versions, err := e.readVersions(ctx, t, entries)
	if err != nil {
		return unmergedLines{} // A text that is missing or unreadable has no lines to keep.
	}
	if e.revert.IsWatchedHere(t.RaftTable) {
		versions = versions.withDatabaseAsBase() // The agent imports each version of a watched database, and saves no merge base for it.
	}
	lines := classifyLines(versions)
	keptEntries, outdatedKeys := entriesOnlyInDatabase(versions)
	maps.Copy(lines.effective, keptEntries)

	noteKeys(t, "only the indexed file has these entries, which may be outdated, so they stay only in its saved copy", outdatedKeys)
	noteKeys(t, "these lines have never reached the raft table, and take effect on this relay only", sortedKeys(lines.effective))
	noteKeys(t, "these lines have never reached the raft table, and take effect only after postmap or postalias",
		sortedKeys(lines.awaitingPostmap))
	noteKeys(t, "these lines differ from the raft table, which may never have received them, so they become comments",
		sortedKeys(lines.commentedOut))
	noteKeys(t, "these entries were deleted from the file but not from the raft table, so the file gets them again", unmergedDeletions(versions))
	return lines
}

// unmergedDeletions returns the keys that the raft table has received from the file and still has, although the file has lost them.
func unmergedDeletions(versions fileVersions) []string {
	if versions.base == nil {
		return nil
	}
	var keys []string
	for key := range versions.base.All() {
		_, isInText := versions.text.Get(key)
		_, isInDatabase := versions.database.entries.Get(key)
		_, isInTable := versions.raftTable.Get(key)
		wasInText := versions.valueIn(versions.mergeInput.PreviousFile, string(key)).exists // A key from "postmap -i" never was.
		if isInTable && !isInText && (wasInText || !isInDatabase) {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// noteKeys adds a note that lists some keys, unless there are none.
func noteKeys(t *plan.Table, text string, keys []string) {
	if len(keys) > 0 {
		t.AddNote(fmt.Sprintf("%s: %s", text, verify.Abridge(keys)))
	}
}

func sortedKeys(values map[string][]byte) []string {
	return slices.Sorted(maps.Keys(values))
}
