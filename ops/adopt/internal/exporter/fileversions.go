package exporter

// A revert overwrites an original file, such as /etc/postfix/virtual, with the entries of its raft table. Before that, it must find the lines
// that the raft table has never received. This file reads the versions that have to be compared for that:
//
//	text       /etc/postfix/virtual
//	database   virtual.db, which postmap(1) builds from the text, and which Postfix reads
//	base       the merge base: the entries that the raft table has received from the file, as the agent has saved them
//
// A site can also have a bare database, which a program fills without a text. Its text counts as empty.

import (
	"context"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// fileVersions has the versions of one table with fixed keys.
type fileVersions struct {
	text             *packed.Table
	base             *packed.Table // nil if it is unknown
	table            *packed.Table // the entries of the raft table that the revert is about to write
	previousDatabase *packed.Table // the database at the agent's last merge, or else at the migration; nil if it is unknown
	database         databaseFile

	// mergeInput is the input for a three-way merge of the text into the raft table. It is zero for a bare database.
	mergeInput adoptedfile.MergeInput
}

// A databaseFile is what Postfix would read of an original table.
type databaseFile struct {
	entries         *packed.Table
	isSeparate      bool // false for the type texthash, for which Postfix reads the text itself
	isNewerThanText bool // as after "postmap -i"
	hasAliases      bool // postalias(1) builds it, and not postmap(1)
}

// readVersions reads the files of an original table, whose raft table has the given entries. It fails if the table had a text at the
// migration, and that text is now missing or unreadable.
func (e *Export) readVersions(ctx context.Context, t *plan.Table, entries *packed.Table) (fileVersions, error) {
	original := e.trackedOriginal(t) // what the agent has saved about the file
	saved := e.savedMergeState(original)
	database := e.readDatabase(ctx, t.Name, original)

	isBareDatabase := original.Database != "" // The agent tracks the database only where there is no text.
	if isBareDatabase {
		return versionsOfBareDatabase(database, saved.Base, entries), nil
	}

	text, err := e.readText(t.Name, database)
	if err != nil {
		return fileVersions{}, err
	}
	mergeInput := original.MergeInput(saved, text)
	mergeInput.Table = entries
	mergeInput.TableType = dict.TypeHash
	store := adoptedfile.Store(e.revert.Observed.AgentDataDir())
	return fileVersions{
		text:             text,
		base:             mergeInput.Base,
		table:            entries,
		previousDatabase: store.LastEffective(original),
		database:         database,
		mergeInput:       mergeInput,
	}, nil
}

// versionsOfBareDatabase returns the versions of a table without a text.
func versionsOfBareDatabase(database databaseFile, base, table *packed.Table) fileVersions {
	return fileVersions{
		text:             new(packed.Table),
		base:             base,
		table:            table,
		previousDatabase: base, // Every merge has taken its entries from the database.
		database:         database,
	}
}

// readDatabase reads a table as Postfix would. If Postfix cannot read it, the result has no entries, because no line has taken effect.
func (e *Export) readDatabase(ctx context.Context, name dict.Name, original adoptedfile.Original) databaseFile {
	database := databaseFile{
		entries:         new(packed.Table),
		isSeparate:      dict.DatabaseSuffix(name.Type) != "",
		isNewerThanText: !isTextNewer(name),
		hasAliases:      original.Type == dict.TypeAliases,
	}
	loaded, err := load.Table(ctx, e.postfix, name, e.revert.Settings.UTF8())
	if err != nil {
		return database
	}
	database.entries = tableOfSource(loaded)
	database.hasAliases = loaded.Aliases
	return database
}

// readText reads the text of a table, in the format from which its database is built.
func (e *Export) readText(name dict.Name, database databaseFile) (*packed.Table, error) {
	file := api.AdoptedFile{Path: name.Map, Type: dict.TypeHash, NoUTF8: !e.revert.Settings.UTF8()}
	if database.hasAliases {
		file.Type = dict.TypeAliases
	}
	return adoptedfile.ReadEntries(file)
}
