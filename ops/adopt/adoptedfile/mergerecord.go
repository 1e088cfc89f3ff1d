package adoptedfile

// After the agent has merged an edit of /etc/postfix/virtual into its raft table, it records what the text and virtual.db contained. The
// next merge compares both files with that record. This file computes the record, and mergesave.go stores it.
//
// The record also says whether the status must warn of a change that only the database has. For example, "postmap -d" deletes a key from
// virtual.db, but the text and the raft table keep it.

import (
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// A mergeRecord is what a merge leaves for the next one.
type mergeRecord struct {
	state     MergeState    // the merge base and the previous file
	text      *packed.Table // the entries of the text file
	textStat  fsutil.Stat   // its size and modification time
	database  *packed.Table // the entries with which the next merge compares the database
	lastMerge LastMerge     // describes that database in the list of tracked files
}

// newMergeRecord returns the record of a merge. stats has the sizes and the modification times of the files that were merged.
func newMergeRecord(file Original, stats Stats, e edit, result editResult) mergeRecord {
	record := mergeRecord{state: result.state, text: e.input.File, textStat: stats.Text}
	if e.scope == additionsUntilSettled {
		// The file is still being written. The earlier version stays on record, so that the file is merged again once it is complete.
		record.database = e.database.previous
		record.lastMerge = file.LastMerge
		record.lastMerge.Index = result.review.index
		return record
	}

	record.database = e.database.current
	record.lastMerge = LastMerge{
		Stats:           stats,
		Digest:          e.database.current.Digest().String(),
		NewestTime:      max(file.newestMergedTime(), file.effectiveStatIn(stats).Modified),
		Index:           result.review.index,
		HasUnmergedKeys: needsDatabaseWarning(file.LastMerge, e.database, unmergedDatabaseKeys(e, result)),
	}
	return record
}

// unmergedDatabaseKeys returns the keys in which the database differs from the text, and whose change the table has never received.
func unmergedDatabaseKeys(e edit, result editResult) []string {
	var keys []string
	for _, key := range differingKeys(e.database.current, e.input.File) {
		inDatabase := valueOf(e.database.current, key)
		wasReceived := inDatabase == valueOf(result.state.Base, key) || inDatabase == valueOf(result.entries, key)
		if !wasReceived {
			keys = append(keys, key)
		}
	}
	return keys
}

// needsDatabaseWarning reports whether the status must warn of the unmerged keys of a database. A warning begins when one of them changes
// in the database, and lasts until none is left. A difference that is older than the migration thus causes none.
func needsDatabaseWarning(last LastMerge, database databaseVersions, unmergedKeys []string) bool {
	if last.HasUnmergedKeys {
		return len(unmergedKeys) > 0
	}
	return slices.ContainsFunc(unmergedKeys, func(key string) bool {
		return valueOf(database.current, key) != valueOf(database.previous, key)
	})
}
