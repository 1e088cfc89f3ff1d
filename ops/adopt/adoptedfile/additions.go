package adoptedfile

// Somebody adds jobs@example.com to /etc/postfix/virtual after the migration. Plain Postfix would accept mail for it, so the relay must
// not reject that mail while the edit waits for its merge. This file computes the entries that the merge would add:
//
//  1. Take the keys that the table would gain by a merge. Changed lines, deleted lines and conflicts add none.
//  2. Leave out dormant edits, which are old lines that postmap never put into virtual.db, unless postmap has run since.
//  3. Build a table of the remaining keys, in which the relay can look up recipients.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// An additionsCache keeps the result of Additions for one version of the file. It applies while the table and the database are unchanged.
type additionsCache struct {
	isValid      bool
	tableVersion uint64
	databaseStat fsutil.Stat // of postmap's output, such as virtual.db
	entries      *fsm.Table
}

// Additions returns the entries that a merge would add to the table, as of the last check, or nil if there are none. For a pattern table,
// it returns all rules of the merged table, because a rule has no meaning without those before it.
func (f *TrackedFile) Additions() *fsm.Table {
	if !f.IsEdited || !f.cache.isCompared() {
		return nil
	}
	databaseStat, _ := statOfDatabase(f.IndexedAs)
	cached := f.cache.additions
	if cached.isValid && cached.tableVersion == f.cache.tableVersion && cached.databaseStat == databaseStat {
		return cached.entries
	}

	tableType := f.cache.facts.TableType
	merged := f.cache.repair.Entries
	added := Compare(tableType, f.cache.facts.Table, merged).Added
	hasPostmapRun := f.WasRebuilt || databaseStat != f.DatabaseStat
	if !hasPostmapRun {
		added = slices.DeleteFunc(added, func(key string) bool {
			_, isDormant := slices.BinarySearch(f.cache.repair.DormantEdits, key)
			return isDormant
		})
	}
	entries := tableOfAdditions(tableType, merged, added)

	f.cache.additions = additionsCache{
		isValid:      true,
		tableVersion: f.cache.tableVersion,
		databaseStat: databaseStat,
		entries:      entries,
	}
	return entries
}

// tableOfAdditions returns the added keys with their values in the merged table, or all its rules. It returns nil if no key is added.
func tableOfAdditions(tableType string, merged *packed.Table, added []string) *fsm.Table {
	if len(added) == 0 {
		return nil
	}
	if !dict.IsPattern(tableType) {
		return fsm.DraftTable(withValuesFrom(new(packed.Table), merged, added), tableType, dict.Settings{})
	}
	rules := fsm.DraftTable(merged, tableType, dict.Settings{})
	rules.Rules() // This compiles them, so that no lookup waits for that. After an error, they match nothing.
	return rules
}
