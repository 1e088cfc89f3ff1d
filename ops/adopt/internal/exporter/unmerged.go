package exporter

// A revert writes each raft table into its original file, such as /etc/postfix/virtual. That file may have unmerged lines, which the raft
// table has never received: somebody has added them while the agent was down, or has forgotten postmap(1), for example.
//
// Invariant: a revert removes no unmerged line. Such a line is in neither the raft table nor the merge base, which has the entries that the
// raft table has received from the file. It gets the effect that it would have had with plain Postfix, unless that could undo a newer change:
//
//	merge base   text   database   raft table   the line in the text
//	unknown      2      2          3            becomes a comment, because nobody knows which value is newer
//	1            2      2          3            becomes a comment, because the raft table wins a conflict
//	1            2      2          1            stays, and takes effect
//	-            2      2          -            stays, and takes effect
//	1            2      1          1            stays, but the database keeps the value 1 until somebody runs postmap
//
// unmergedrules.go does the same for a table of patterns.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// unmergedLines has the values of the unmerged lines of one file, by key. The zero value has none.
type unmergedLines struct {
	active   map[string][]byte // The text and the database get these.
	textOnly map[string][]byte // The text keeps these, but the database does not get them.
	disabled map[string][]byte // These become comments.
}

// findUnmergedLines returns the unmerged lines of an original table with fixed keys, which is to get the given entries. It adds notes about
// them to t.
func (e *Export) findUnmergedLines(ctx context.Context, t *plan.Table, entries *packed.Table) unmergedLines {
	versions, isReadable := e.readVersions(ctx, t, entries)
	if !isReadable {
		return unmergedLines{}
	}
	lines := classifyLines(versions)
	inserted, outdatedKeys := entriesOnlyInDatabase(versions)
	maps.Copy(lines.active, inserted)
	noteKeys(t, "only the indexed file has these entries, which may be outdated, so they stay only in its saved copy", outdatedKeys)
	noteKeys(t, "these lines have never reached the raft table, and take effect on this relay only", sortedKeys(lines.active))
	noteKeys(t, "these lines have never reached the raft table, and take effect only after postmap or postalias", sortedKeys(lines.textOnly))
	noteKeys(t, "these lines differ from the raft table, which may never have received them, so they become comments", sortedKeys(lines.disabled))
	noteKeys(t, "these entries were deleted from the file but not from the raft table, so the file gets them again", unmergedDeletions(versions))
	return lines
}

// classifyLines finds the unmerged lines, and decides what becomes of each.
func classifyLines(v fileVersions) unmergedLines {
	lines := unmergedLines{active: map[string][]byte{}, textOnly: map[string][]byte{}, disabled: map[string][]byte{}}
	for key, value := range v.text.All() {
		if !v.isUnmerged(key, value) {
			continue
		}
		switch {
		case v.couldUndoNewerChange(key, value):
			lines.disabled[string(key)] = bytes.Clone(value)
		case v.mayTakeEffect(key, value):
			lines.active[string(key)] = bytes.Clone(value)
		case v.hasDatabase:
			lines.textOnly[string(key)] = bytes.Clone(value)
		default:
			lines.disabled[string(key)] = bytes.Clone(value) // Postfix reads the text itself, so only a comment has no effect.
		}
	}
	return lines
}

// couldUndoNewerChange reports whether the raft table may have a better value for an unmerged line, as in the first two rows above.
func (v fileVersions) couldUndoNewerChange(key, value []byte) bool {
	if v.base == nil {
		return true
	}
	if _, isSuspect := slices.BinarySearch(v.suspectKeys, string(key)); isSuspect {
		return true
	}
	return v.hasTableChanged(key) && !v.hasEntry(v.merged, key, value)
}

// mayTakeEffect reports whether plain Postfix would obey an unmerged line, and the line is either a recent edit or adds a key. An old edit of
// an existing key does not qualify, because mail has been delivered without it ever since.
func (v fileVersions) mayTakeEffect(key, value []byte) bool {
	if !v.hasEntry(v.database, key, value) {
		return false
	}
	_, isInTable := v.table.Get(key)
	return !isInTable || v.hasEntry(v.merged, key, value)
}

// entriesOnlyInDatabase returns the unmerged entries that have no line in the text. Those that "postmap -i" has written take effect. The
// others are outdated: "postraft adopt" merges a text without postmap, and the database then still has the entries of an earlier text.
func entriesOnlyInDatabase(v fileVersions) (inserted map[string][]byte, outdatedKeys []string) {
	if !v.hasDatabase {
		return nil, nil
	}
	inserted = map[string][]byte{}
	for key, value := range v.database.All() {
		if !v.isUnmerged(key, value) || v.hasEntry(v.text, key, value) {
			continue
		}
		if v.isInserted(key, value) {
			inserted[string(key)] = bytes.Clone(value)
		} else {
			outdatedKeys = append(outdatedKeys, string(key))
		}
	}
	return inserted, outdatedKeys
}

// isInserted reports whether an entry that only the database has is newer than what the raft table has for its key.
func (v fileVersions) isInserted(key, value []byte) bool {
	if v.base == nil || !v.isDatabaseNewer || v.hasTableChanged(key) || v.hasEntry(v.previousDatabase, key, value) {
		return false
	}
	// If the raft table has got its value after the previous database was read, the entry may be older than that value.
	inTable, isInTable := v.table.Get(key)
	return !isInTable || v.hasEntry(v.previousDatabase, key, inTable)
}

// isUnmerged reports whether the raft table lacks an entry of the file, and is not known to have received it earlier.
func (v fileVersions) isUnmerged(key, value []byte) bool {
	return !v.hasEntry(v.table, key, value) && !v.hasEntry(v.base, key, value)
}

// hasTableChanged reports whether the raft table has changed a key since the last merge of the file.
func (v fileVersions) hasTableChanged(key []byte) bool {
	if received, wasReceived := v.base.Get(key); wasReceived {
		return !v.hasEntry(v.table, key, received)
	}
	_, isInTable := v.table.Get(key)
	return isInTable
}

// hasEntry reports whether entries, which may be nil, have a key with a value that was read from a file. Two spellings of an alias count as
// equal, because postalias(1) stores "a,b" as "a, b".
func (v fileVersions) hasEntry(entries *packed.Table, key, stored []byte) bool {
	if entries == nil {
		return false
	}
	value, exists := entries.Get(key)
	if !exists {
		return false
	}
	return bytes.Equal(value, stored) || v.isAliasFile && load.IsStoredAs(string(value), string(stored))
}

// unmergedDeletions returns the keys that the raft table has received from the file and still has, although the file has lost them.
func unmergedDeletions(v fileVersions) []string {
	if v.base == nil {
		return nil
	}
	var keys []string
	for key := range v.base.All() {
		_, isInText := v.text.Get(key)
		_, isInDatabase := v.database.Get(key)
		_, isInTable := v.table.Get(key)
		if isInTable && !isInText && !isInDatabase {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// withValues returns entries in which some keys have the given values.
func withValues(entries *packed.Table, values map[string][]byte) *packed.Table {
	if len(values) == 0 {
		return entries
	}
	editor := entries.Edit()
	for key, value := range values {
		editor.Put([]byte(key), value)
	}
	return editor.Table()
}

func sortedKeys(values map[string][]byte) []string {
	return slices.Sorted(maps.Keys(values))
}

// noteKeys adds a note that lists some keys, unless there are none.
func noteKeys(t *plan.Table, text string, keys []string) {
	if len(keys) > 0 {
		t.AddNote(fmt.Sprintf("%s: %s", text, verify.Abridge(keys)))
	}
}
