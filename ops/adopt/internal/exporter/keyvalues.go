package exporter

// A revert decides key by key what becomes of the lines of an original file. This file collects the values that one key has in all versions
// of the table, and compares them. For example, somebody has edited the text and has forgotten postmap(1):
//
//	key     merge base   text   database   raft table
//	info@   ann          bob    ann        ann
//
// The merge base has the entries that the raft table has received from the file. An entry of the file is unmerged if neither the raft
// table nor the merge base has it, as with "info@ bob" here.

import (
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
)

// A keyValues has the values of one key.
type keyValues struct {
	base             entryValue
	text             entryValue
	database         entryValue
	previousDatabase entryValue // in the database at the agent's last merge
	table            entryValue // in the raft table
}

// An entryValue is the value of a key in one version. The zero value means that the version lacks the key, or is unknown.
type entryValue struct {
	exists  bool
	text    string
	isAlias bool // it is in the format of aliases(5)
}

// valuesOf returns the values of a key in all versions.
func (v fileVersions) valuesOf(key string) keyValues {
	return keyValues{
		base:             v.valueIn(v.base, key),
		text:             v.valueIn(v.text, key),
		database:         v.valueIn(v.database.entries, key),
		previousDatabase: v.valueIn(v.previousDatabase, key),
		table:            v.valueIn(v.raftTable, key),
	}
}

// valueIn returns the value of a key in one version, which is nil if it is unknown.
func (v fileVersions) valueIn(version *packed.Table, key string) entryValue {
	if version == nil {
		return entryValue{}
	}
	text, exists := version.Get([]byte(key))
	if !exists {
		return entryValue{}
	}
	return entryValue{exists: true, text: string(text), isAlias: v.database.hasAliases}
}

// unmergedKeys returns the keys of the unmerged entries of a file, which is the text or the database.
func (v fileVersions) unmergedKeys(file *packed.Table) []string {
	var keys []string
	for rawKey, text := range file.All() {
		key := string(rawKey)
		inFile := entryValue{exists: true, text: string(text)}
		if !v.valueIn(v.raftTable, key).matches(inFile) && !v.valueIn(v.base, key).matches(inFile) {
			keys = append(keys, key)
		}
	}
	return keys
}

// matches reports whether a value exists, and equals one that was read from a file. Two spellings of an alias count as equal, because
// postalias(1) stores "a,b" as "a, b".
func (e entryValue) matches(stored entryValue) bool {
	if !e.exists || !stored.exists {
		return false
	}
	if e.text == stored.text {
		return true
	}
	return e.isAlias && load.IsStoredAs(e.text, stored.text)
}

// agreesWith is like matches, but two versions that lack a key also agree.
func (e entryValue) agreesWith(stored entryValue) bool {
	return e.matches(stored) || !e.exists && !stored.exists
}

// hasTableChanged reports whether the raft table has added, changed or deleted the key since the last merge of the file.
func (k keyValues) hasTableChanged() bool {
	return !k.table.agreesWith(k.base)
}
