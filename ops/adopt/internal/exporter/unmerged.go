package exporter

// A revert writes each raft table into its original file, such as /etc/postfix/virtual. That file may have unmerged lines, which the raft
// table has never received: somebody has added them while the agent was down, or has forgotten postmap(1), for example.
//
// Invariant: a revert removes no unmerged line. It finds them by comparing the file with its merge base, which has the entries that the raft
// table has received from it. Each then gets the effect that it would have had with plain Postfix, unless that would undo a newer change:
//
//	merge base   text   database   raft table   the line in the text
//	1            1      1          2            becomes 2, or is deleted if the raft table lacks the key, because it is not unmerged
//	-            1      1          -            stays, and takes effect
//	1            2      2          1            stays, and takes effect
//	1            2      1          1            stays, but the database keeps the value 1 until somebody runs postmap
//	1            2      2          3            becomes a comment, because the raft table wins a conflict
//	unknown      2      2          3            becomes a comment, because nobody knows which value is newer
//
// unmergedrules.go does the same for a table of patterns.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// unmergedLines has the values of the unmerged lines of one file, by key. The zero value has none.
type unmergedLines struct {
	effective map[string][]byte // The text and the database get these.
	textOnly  map[string][]byte // The text keeps these, but the database does not get them.
	disabled  map[string][]byte // These become comments.
}

// fileVersions has the versions of a table with fixed keys that decide what becomes of its lines.
type fileVersions struct {
	base     *packed.Table // nil if it is unknown
	text     *packed.Table // empty for a database without source text
	database *packed.Table // equals text for a texthash table
	table    *packed.Table // the entries that the file would get if it had no unmerged lines

	// merge is the result of merging the text into table. It knows the edits that are too old to be trusted, and recognizes a file that was
	// replaced, as by the default of a package.
	merge adoptedfile.Decision

	hasDatabase     bool
	isDatabaseNewer bool // than the text, as after "postmap -i"
	isAliasFile     bool
}

// findUnmergedLines returns the unmerged lines of an original table with fixed keys, which is to get the given entries. It adds notes about
// them to t.
func (e *Export) findUnmergedLines(ctx context.Context, t *plan.Table, entries *packed.Table) unmergedLines {
	versions, isReadable := e.readVersions(ctx, t, entries)
	if !isReadable {
		return unmergedLines{}
	}
	lines := classifyLines(versions)
	noteKeys(t, "these lines have never reached the raft table, and take effect on this relay only", sortedKeys(lines.effective))
	noteKeys(t, "these lines have never reached the raft table, and take effect only after postmap or postalias", sortedKeys(lines.textOnly))
	noteKeys(t, "these lines differ from the raft table, which may never have received them, so they become comments", sortedKeys(lines.disabled))
	noteKeys(t, "these entries were deleted from the file but not from the raft table, so the file gets them again", unmergedDeletions(versions))
	return lines
}

// readVersions reads the files of an original table. isReadable is false if the table has lost its text, and so has no lines to keep.
func (e *Export) readVersions(ctx context.Context, t *plan.Table, entries *packed.Table) (v fileVersions, isReadable bool) {
	original := e.trackedOriginal(t)
	v = fileVersions{
		text:            new(packed.Table),
		database:        new(packed.Table),
		table:           entries,
		hasDatabase:     dict.DatabaseSuffix(t.Name.Type) != "",
		isDatabaseNewer: !isTextNewer(t.Name),
		isAliasFile:     original.Type == dict.TypeAliases,
	}
	// If Postfix cannot read the database, no line has taken effect.
	if current, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8()); err == nil {
		v.database = tableOfSource(current)
		v.isAliasFile = current.Aliases
	}

	saved := e.savedMergeState(original)
	if original.Database != "" {
		v.base = saved.Base
		return v, true
	}
	file := api.AdoptedFile{Path: t.Name.Map, Type: dict.TypeHash, NoUTF8: !e.revert.Settings.UTF8()}
	if v.isAliasFile {
		file.Type = dict.TypeAliases
	}
	text, err := adoptedfile.ReadEntries(file)
	if err != nil {
		return fileVersions{}, false
	}
	facts := original.Facts(saved, text)
	facts.Table = entries
	facts.TableType = dict.TypeHash
	v.text = text
	v.base = facts.Base
	v.merge = adoptedfile.Decide(facts)
	return v, true
}

// classifyLines finds the unmerged lines, and decides what becomes of each.
func classifyLines(v fileVersions) unmergedLines {
	lines := unmergedLines{effective: map[string][]byte{}, textOnly: map[string][]byte{}, disabled: map[string][]byte{}}
	for key, value := range v.text.All() {
		if !v.isUnmerged(key, value) {
			continue
		}
		_, isInTable := v.table.Get(key)
		isMergeable := v.has(v.merge.Entries, key, value)
		_, isOfReplacedFile := slices.BinarySearch(v.merge.Skipped, string(key))
		switch {
		case v.base == nil, isOfReplacedFile, v.hasTableChanged(key) && !isMergeable:
			lines.disabled[string(key)] = bytes.Clone(value)
		case v.has(v.database, key, value) && (isMergeable || !isInTable):
			lines.effective[string(key)] = bytes.Clone(value)
		case v.hasDatabase:
			lines.textOnly[string(key)] = bytes.Clone(value)
		default:
			lines.disabled[string(key)] = bytes.Clone(value) // Postfix reads the text itself, so only a comment has no effect.
		}
	}

	// "postmap -i" writes entries that have no line. An older database only has outdated ones.
	if v.base == nil || !v.hasDatabase || !v.isDatabaseNewer {
		return lines
	}
	for key, value := range v.database.All() {
		if v.isUnmerged(key, value) && !v.has(v.text, key, value) && !v.hasTableChanged(key) {
			lines.effective[string(key)] = bytes.Clone(value)
		}
	}
	return lines
}

// isUnmerged reports whether the raft table lacks an entry of the file, and is not known to have received it earlier.
func (v fileVersions) isUnmerged(key, value []byte) bool {
	return !v.has(v.table, key, value) && !v.has(v.base, key, value)
}

// hasTableChanged reports whether the raft table has changed a key since it last received that from the file.
func (v fileVersions) hasTableChanged(key []byte) bool {
	if received, wasReceived := v.base.Get(key); wasReceived {
		return !v.has(v.table, key, received)
	}
	_, isInTable := v.table.Get(key)
	return isInTable
}

// has reports whether entries, which may be nil, have a value as it was read from a file. postalias(1) stores "a,b" as "a, b".
func (v fileVersions) has(entries *packed.Table, key, stored []byte) bool {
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
