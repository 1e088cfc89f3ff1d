package migration

// One parameter can have hundreds of migrated tables, and the agent keeps comparing each of them with its record. This file parses the
// parameter once, so that each comparison is a lookup.

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// A tableList is the present value of a parameter, such as virtual_alias_maps.
type tableList struct {
	live   Live
	record *Record

	raftTables map[string]bool // those that the list names, directly or by a mirror

	// These have the tables of the list, such as hash:/etc/postfix/virtual, except for those in Live.Mirrors and Live.Aliases.
	unserved       []string
	unservedByPath map[string][]string
}

func (l Live) parseList(record *Record, parameter string) tableList {
	list := tableList{live: l, record: record, raftTables: map[string]bool{}, unservedByPath: map[string][]string{}}
	for _, word := range maincf.TableWords(l.Value(parameter)) {
		tableType, path, _ := strings.Cut(word.Text, ":")
		if tableType == dict.RaftType {
			list.raftTables[path] = true
		}
		if raftTable, isMirror := record.Mirrors[word.Text]; isMirror {
			list.raftTables[raftTable] = true
		}
		if !l.isServed(word) {
			list.unserved = append(list.unserved, word.Text)
			list.unservedByPath[path] = append(list.unservedByPath[path], word.Text)
		}
	}
	return list
}

// revertedTo implements Live.RevertedTo.
func (t tableList) revertedTo(x Replacement) string {
	if t.raftTables[x.RaftTable] {
		return ""
	}
	if x.Original == unknownOriginal {
		return t.fileNamedLike(x.RaftTable)
	}
	if tables := t.unservedByPath[t.live.OriginalOf(x).Map]; len(tables) > 0 {
		return tables[0]
	}
	return ""
}

// fileNamedLike returns the first table whose file a migration would give the name of a raft table, or "".
func (t tableList) fileNamedLike(raftTable string) string {
	for _, table := range t.unserved {
		_, path, _ := strings.Cut(table, ":")
		if filepath.IsAbs(path) && DefaultTableName(path) == raftTable {
			return table
		}
	}
	return ""
}

// addedAgain implements Live.AddedAgain.
func (t tableList) addedAgain(x Replacement) string {
	if !t.raftTables[x.RaftTable] {
		return ""
	}
	original := t.live.OriginalOf(x)
	for _, table := range t.unservedByPath[original.Map] {
		tableType, _, _ := strings.Cut(table, ":")
		areBothDatabases := dict.DatabaseSuffix(tableType) != "" && dict.DatabaseSuffix(original.Type) != ""
		isOnPurpose := t.record.WatchedFor(table) != "" || slices.Contains(t.record.Excepted, table)
		if (tableType == original.Type || areBothDatabases) && !isOnPurpose {
			return table
		}
	}
	return ""
}
