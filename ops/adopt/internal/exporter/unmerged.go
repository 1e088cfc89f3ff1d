package exporter

// The text of an original file gets every entry of its raft table, and loses those of the base that the table has lost. An entry that
// differs from both is unmerged: somebody has added it while the agent was down, or has forgotten postmap(1), or its version is held. It
// stays if the table lacks its key, and otherwise becomes a comment. In these examples, the text has the line "info@ bob":
//
//	base      indexed file   raft table   the line
//	bob       bob            eve          gets the value eve
//	bob       bob            -            is deleted
//	-         bob            -            stays
//	-         -              -            stays, but the indexed file does not get it until somebody runs postmap
//	ann       any            ann or eve   becomes a comment
//	unknown   any            - or eve     becomes a comment, because somebody may have deleted the key from the table

import (
	"maps"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
)

// unmergedLines has the unmerged entries of a table with fixed keys, grouped by outcome. Each map has their values by key.
type unmergedLines struct {
	effective       map[string][]byte // The text and the indexed file get them.
	awaitingPostmap map[string][]byte // The text keeps them, but the indexed file does not get them.
	commentedOut    map[string][]byte
	dropped         map[string][]byte // Only the indexed file has them, so they have no line that could become a comment.
}

// findUnmergedLines returns the unmerged entries of a file that is to get the wanted ones.
func findUnmergedLines(file fileVersions, wanted *packed.Table) unmergedLines {
	var lines unmergedLines
	lines.effective, lines.dropped = file.unmergedEntries(file.version, wanted)
	lines.awaitingPostmap, lines.commentedOut = file.unmergedEntries(file.text, wanted)
	if file.base == nil {
		maps.Copy(lines.dropped, lines.effective)
		maps.Copy(lines.commentedOut, lines.awaitingPostmap)
		lines.effective = nil
		lines.awaitingPostmap = nil
	}
	maps.DeleteFunc(lines.awaitingPostmap, func(key string, value []byte) bool { return file.hasEntry(file.version, key, value) })
	maps.DeleteFunc(lines.dropped, func(key string, value []byte) bool { return file.hasEntry(file.text, key, value) })
	return lines
}

// unmergedEntries returns those entries of the text or the version that neither the base nor a table has. added has those whose keys the
// table lacks, and changed the others.
func (f fileVersions) unmergedEntries(entries, table *packed.Table) (added, changed map[string][]byte) {
	added = map[string][]byte{}
	changed = map[string][]byte{}
	if entries == nil {
		return added, changed
	}
	for difference := range fsm.Diff(table, entries) {
		key := string(difference.Key)
		value := difference.New
		if value == nil || f.hasEntry(f.base, key, value) || f.hasEntry(table, key, value) {
			continue
		}
		if difference.Old == nil {
			added[key] = value
		} else {
			changed[key] = value
		}
	}
	return added, changed
}

// hasEntry reports whether entries, which may be nil, have a value that was read from the file. Two spellings of an alias count as equal,
// because postalias(1) stores "a,b" as "a, b".
func (f fileVersions) hasEntry(entries *packed.Table, key string, stored []byte) bool {
	if entries == nil {
		return false
	}
	value, exists := entries.Get([]byte(key))
	if !exists {
		return false
	}
	return string(value) == string(stored) || f.isAliases && load.IsStoredAs(string(value), string(stored))
}
