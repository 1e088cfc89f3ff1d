package adoptedfile

// Plain Postfix would accept mail for an address that somebody has added to an original file, so the relay must not reject it before the
// merge. This file finds those additions in the tracker's decision:
//
//	a new line in the text                         an addition
//	a line that the database has always lacked     an addition once postmap has run again
//	a changed or deleted line, or a conflict       none
//	a file that the agent cannot read              none

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// An additionsCache keeps the result of Additions for one version of the file, its database and its table.
type additionsCache struct {
	isValid      bool
	tableVersion uint64
	databaseStat fsutil.Stat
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

	added := Compare(f.cache.facts.TableType, f.cache.facts.Table, f.cache.repair.Entries).Added
	hasPostmapRun := f.WasRebuilt || databaseStat != f.DatabaseStat
	if !hasPostmapRun {
		added = slices.DeleteFunc(added, func(key string) bool {
			_, isDormant := slices.BinarySearch(f.cache.repair.DormantEdits, key)
			return isDormant
		})
	}

	var entries *fsm.Table
	switch {
	case len(added) == 0:
	case dict.IsPattern(f.cache.facts.TableType):
		entries = fsm.DraftTable(f.cache.repair.Entries, f.cache.facts.TableType, dict.Settings{})
		entries.Rules() // This compiles them, so that no lookup waits for that. After an error, they match nothing.
	default:
		entries = fsm.DraftTable(withValuesFrom(new(packed.Table), f.cache.repair.Entries, added), f.cache.facts.TableType, dict.Settings{})
	}
	f.cache.additions = additionsCache{isValid: true, tableVersion: f.cache.tableVersion, databaseStat: databaseStat, entries: entries}
	return entries
}

// Stats are those of an original file and its database. An edit can only begin or end to add entries when they change, or the table does.
type Stats struct {
	Text     fsutil.Stat
	Database fsutil.Stat // zero unless the file has a dormant edit, because postmap changes nothing otherwise
}

// CurrentStats returns the stats that the files have now. It fails if the agent cannot see the text.
func (o Original) CurrentStats() (Stats, error) {
	text, err := fsutil.StatOf(o.Path)
	if err != nil {
		return Stats{}, err
	}
	stats := Stats{Text: text}
	if o.HasDormantEdits() {
		stats.Database, _ = statOfDatabase(o.IndexedAs)
	}
	return stats, nil
}

// MayHaveAdditions reports whether a check could find additions. It needs neither the table nor the entries of the file.
func (o Original) MayHaveAdditions() bool {
	stats, err := o.CurrentStats()
	if err != nil {
		return false
	}
	hasNewDatabase := o.HasDormantEdits() && stats.Database != o.DatabaseStat
	return stats.Text != o.Stat || hasNewDatabase || o.WasRebuilt
}
