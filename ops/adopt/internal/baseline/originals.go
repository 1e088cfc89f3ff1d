package baseline

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
)

// This file finds the original of a raft table in the record. One migrated table has these names:
//
//	raft table            virtual
//	original              hash:/etc/postfix/virtual
//	original as written   proxy:hash:$config_directory/virtual   the text that main.cf had, and that a revert restores

// AnyParameter is the parameter for a caller that wants the original of a raft table, wherever that was replaced.
const AnyParameter = ""

// OriginalAsWritten returns the text that should replace a raft table in a parameter, or "" if that is unknown. The operator's --name takes
// precedence over the record.
func (b *Baseline) OriginalAsWritten(parameter, raftTable string) string {
	for original, chosenName := range b.options.Names {
		if chosenName == raftTable {
			return original
		}
	}
	// The record prefers the given parameter, but searches the others too: the operator may have added the raft table to this one later.
	return b.Record.OriginalInAnyParameter(parameter, raftTable)
}

// IsLastTable reports whether a raft table is the empty table that ends a parameter such as relay_recipient_maps; see package stale. A table
// with such a name is an ordinary one if it has an original.
func (b *Baseline) IsLastTable(raftTable string) bool {
	return stale.IsLastTable(raftTable) && b.OriginalAsWritten(AnyParameter, raftTable) == ""
}

// ExpandOriginal returns the type:name of the original in an entry of the record, without "proxy:".
func (b *Baseline) ExpandOriginal(replacement migration.Replacement) string {
	return dict.TrimProxy(b.expandIfPossible(replacement.Original))
}

// expandIfPossible replaces each $name in a text by its value. A text with a condition, such as ${stress?a}, is returned as it is.
func (b *Baseline) expandIfPossible(text string) string {
	expanded, _ := b.Settings.Expand(text)
	return expanded
}

// FindRaftTableAndOriginal takes a table from main.cf or master.cf, and returns two results: the raft table that provides its entries, and
// the original that the raft table has replaced. The argument has one of these forms, without "proxy:":
//
//	raft:virtual                             the raft table itself
//	hash:/var/lib/postraft-mirrors/virtual   a mirror, which is a local file that the agent keeps equal to the raft table
//	mysql:/etc/postfix/virtual.cf            an original for which the agent answers from the raft table, because of its setting "alias"
//
// For any other table, both results are zero. The original is also zero if it is not known.
func (b *Baseline) FindRaftTableAndOriginal(table string) (raftTable string, original dict.Name) {
	if aliased := b.Record.Aliases[table]; aliased != "" {
		original, _ = dict.ParseName(table)
		return aliased, original
	}
	raftTable, isRaft := strings.CutPrefix(table, dict.RaftType+":")
	if !isRaft {
		raftTable = b.Record.Mirrors[table] // This is empty for any other table, and the record then has no original.
	}
	expanded := b.expandIfPossible(b.OriginalAsWritten(AnyParameter, raftTable))
	original, _ = dict.ParseName(dict.TrimProxy(expanded)) // After an error, the name is zero.
	return raftTable, original
}

// TrackedOriginals returns the original files that Postfix no longer reads, and whose edits the agent reports.
func (b *Baseline) TrackedOriginals() []adoptedfile.Original {
	originals, err := adoptedfile.Store(b.Observed.Agent.DataDir).Originals()
	if err != nil {
		return nil // A plan can do without the list. Package importer reads it too, and reports the error.
	}
	isReadByPostfixAgain := func(original adoptedfile.Original) bool { return original.IsRetired }
	return slices.DeleteFunc(originals, isReadByPostfixAgain)
}

// HasMigrated reports whether an earlier run has migrated the table or raft table with this name.
func (b *Baseline) HasMigrated(name string) bool {
	return slices.ContainsFunc(b.Record.Replacements, func(replacement migration.Replacement) bool {
		return name == replacement.RaftTable || dict.TrimProxy(name) == b.ExpandOriginal(replacement)
	})
}

// RefersToRaftTable reports whether a word from the command line means the given raft table, by its own name or by that of its original.
func (b *Baseline) RefersToRaftTable(word, raftTable string) bool {
	return word == raftTable || slices.ContainsFunc(b.Record.Replacements, func(replacement migration.Replacement) bool {
		return replacement.RaftTable == raftTable && dict.TrimProxy(word) == b.ExpandOriginal(replacement)
	})
}
