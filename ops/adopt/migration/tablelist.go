package migration

// A migration replaces a table in a parameter of Postfix with a raft table. A template or an installer may later bring the original table
// back. This file detects the two forms of that:
//
//	as migrated    virtual_alias_maps = proxy:raft:virtual
//	reverted       virtual_alias_maps = hash:/etc/postfix/virtual
//	added again    virtual_alias_maps = proxy:raft:virtual, hash:/etc/postfix/virtual
//
// One parameter can have hundreds of migrated tables, and each is checked often. So the parameter is parsed only once, into a tableList.

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// A tableList is the parsed value of a parameter. The examples in its comments are for the last line above.
type tableList struct {
	// raftTables is the set of raft tables that Postfix reads through the parameter, such as "virtual".
	raftTables map[string]bool

	// tables has each type:name in the order of the value, such as "hash:/etc/postfix/virtual".
	tables []string

	// tablesByPath is an index of tables. Its key is the part after the colon, such as "/etc/postfix/virtual".
	tablesByPath map[string][]string
}

// listsOf parses each parameter that has an active replacement.
func (l Live) listsOf(record *Record) map[string]tableList {
	lists := map[string]tableList{}
	for _, x := range record.ActiveReplacements() {
		if _, isParsed := lists[x.Parameter]; !isParsed {
			lists[x.Parameter] = l.parseList(record, x.Parameter)
		}
	}
	return lists
}

// parseList parses the present value of a parameter.
func (l Live) parseList(record *Record, parameter string) tableList {
	list := tableList{raftTables: map[string]bool{}, tablesByPath: map[string][]string{}}
	for _, word := range maincf.TableWords(l.Value(parameter)) {
		tableType, path, _ := strings.Cut(word.Text, ":")
		if tableType == dict.RaftType {
			list.raftTables[path] = true
		}

		// A mirror is a file into which the agent copies a raft table, so it counts as that raft table.
		if raftTable, isMirror := record.Mirrors[word.Text]; isMirror {
			list.raftTables[raftTable] = true
		}

		if l.isBackedByRaftTable(word) {
			continue // It may have the name of an original table, but Postfix does not get the original's entries.
		}
		list.tables = append(list.tables, word.Text)
		list.tablesByPath[path] = append(list.tablesByPath[path], word.Text)
	}
	return list
}

// isBackedByRaftTable reports whether the entries of a table come from a raft table, although its type is not "raft".
func (l Live) isBackedByRaftTable(word *maincf.TableWord) bool {
	isMirror := l.Mirrors[word.Text] != ""
	isAlias := word.Proxied && l.Aliases[word.Text] != "" // The agent answers lookups of proxy:type:name from a raft table.
	return isMirror || isAlias
}

// findRevertedTable returns the original table if the list has it instead of the raft table, and otherwise "". Only the path is
// compared, because a site may have moved from hash to lmdb since the migration.
func (l Live) findRevertedTable(list tableList, replacement Replacement) string {
	if list.raftTables[replacement.RaftTable] {
		return ""
	}
	if replacement.Original == unknownOriginal {
		return guessOriginal(list.tables, replacement.RaftTable)
	}
	originalPath := l.OriginalOf(replacement).Map
	if tables := list.tablesByPath[originalPath]; len(tables) > 0 {
		return tables[0]
	}
	return ""
}

// guessOriginal returns the first table whose file is named like the raft table, or "". For example, it takes hash:/etc/postfix/virtual
// or mysql:/etc/postfix/virtual.cf for the original of the raft table "virtual".
func guessOriginal(tables []string, raftTable string) string {
	for _, table := range tables {
		_, path, _ := strings.Cut(table, ":")
		if filepath.IsAbs(path) && DefaultTableName(path) == raftTable {
			return table
		}
	}
	return ""
}

// findTableAddedAgain returns the original table if the list has it beside the raft table by accident, and otherwise "".
func (l Live) findTableAddedAgain(list tableList, record *Record, replacement Replacement) string {
	if !list.raftTables[replacement.RaftTable] {
		return ""
	}
	original := l.OriginalOf(replacement)
	for _, table := range list.tablesByPath[original.Map] {
		tableType, _, _ := strings.Cut(table, ":")
		if areInterchangeable(tableType, original.Type) && !isKeptOnPurpose(record, table) {
			return table
		}
	}
	return ""
}

// areInterchangeable reports whether two types of table give the same entries for one source file, as hash and lmdb do.
func areInterchangeable(typeA, typeB string) bool {
	areBothDatabases := dict.DatabaseSuffix(typeA) != "" && dict.DatabaseSuffix(typeB) != ""
	return typeA == typeB || areBothDatabases
}

// isKeptOnPurpose reports whether the operator has asked to keep a table, with the option --watch or --except of the migration.
func isKeptOnPurpose(record *Record, table string) bool {
	return record.WatchedFor(table) != "" || slices.Contains(record.Excepted, table)
}
