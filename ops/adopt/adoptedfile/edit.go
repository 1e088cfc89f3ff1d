package adoptedfile

// After a migration, Postfix reads a raft table instead of /etc/postfix/virtual. People keep editing the file, so the agent merges their
// edits into the table. It is a three-way merge, as in git, and the merge base is what the table has received from the file so far:
//
//	key      merge base   file   table   merged table
//	info@    ann          ann    bob     bob            only the table has changed
//	press@   -            eve    -       eve            only the file has changed
//
// This file defines the input and the output of the merge, which has no side effects. editkeys.go computes it for a table with fixed keys,
// and editrules.go for a table of patterns.
//
// Invariant: a change that the agent leaves out does not enter the merge base, so "postraft adopt --repair" can still merge it later.

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// An edit is the input of the merge of one file.
type edit struct {
	// input has the text file as it is now (File) and as it was at the last merge (PreviousFile), the raft table, and the merge base.
	input MergeInput

	database databaseVersions
	history  tableHistory
	scope    scope // says whether all changes may be merged, only additions, or none
}

// databaseVersions has the entries of the file that postmap(1) builds, such as virtual.db. Plain Postfix would obey only that file. A type
// such as cidr has no database, and Postfix reads the text, so the entries here are then those of the text.
type databaseVersions struct {
	previous *packed.Table // at the last merge
	current  *packed.Table
	isBare   bool // the relay has no text file, and edit.input has a copy of the database in its place
}

// A tableHistory says what has happened to the raft table since the last merge of the file.
type tableHistory struct {
	changes        KeyHistory
	lastMergeIndex uint64    // the Raft index of the last merge
	now            time.Time // tells how old the changes are
}

// An editResult is the output of the merge of one file.
type editResult struct {
	entries *packed.Table // the merged table
	state   MergeState    // the merge base and the previous file for the next merge; save it once the table has the entries
	review  historyReview // the edited keys that the history has shown to be no ordinary edits
}

// mergeEdit computes the merged table.
func mergeEdit(e edit) editResult {
	if dict.IsPattern(e.input.TableType) {
		return mergeRuleEdit(e)
	}
	return mergeKeyEdit(e)
}

// changedKeys returns the sorted keys that have changed since the last merge, either in the text file or in the database.
func changedKeys(input MergeInput, database databaseVersions) []string {
	inText := Compare(input.TableType, input.PreviousFile, input.File)
	inDatabase := Compare(input.TableType, database.previous, database.current)
	keys := slices.Concat(inText.keys(), inDatabase.keys())
	slices.Sort(keys)
	return slices.Compact(keys)
}
