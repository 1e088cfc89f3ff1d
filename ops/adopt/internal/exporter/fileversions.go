package exporter

// A revert overwrites an original file, such as /etc/postfix/virtual, with the entries of its raft table. Before that, it must find the lines
// that the raft table has never received. For that, this file collects five versions of the entries. It changes nothing.
//
// For example, a key had the value ann. Somebody changed it to bob in the text, and forgot postmap(1). The raft table now has eve:
//
//	text               bob    /etc/postfix/virtual
//	database           ann    virtual.db, which postmap builds from the text, and which Postfix reads
//	previousDatabase   ann    virtual.db as it was when the agent last merged the file into the raft table, or else at the migration
//	base               ann    what the raft table has received from the file so far
//	raftTable          eve    what the revert is about to write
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

// fileVersions has the five versions of one table. It is not for the types cidr, regexp and pcre.
type fileVersions struct {
	text             *packed.Table
	database         databaseFile
	previousDatabase *packed.Table // nil if it is unknown
	base             *packed.Table // nil if it is unknown
	raftTable        *packed.Table

	// mergeInput is the input for a three-way merge of the text into the raft table. It is zero for a bare database.
	mergeInput adoptedfile.MergeInput
}

// A databaseFile is what Postfix would read of an original table.
type databaseFile struct {
	entries            *packed.Table
	isSeparateFromText bool // false for the type texthash, for which Postfix reads the text itself
	isNewerThanText    bool // as after "postmap -i"
	hasUnmergedKeys    bool // the agent has seen a change that it does not merge, such as one by "postmap -d"
	hasAliases         bool // postalias(1) builds it, and not postmap(1)
}

// readVersions collects the versions of a table. A missing or unreadable text is an error, except for a bare database.
func (e *Export) readVersions(ctx context.Context, planned *plan.Table, raftTable *packed.Table) (fileVersions, error) {
	fileRecord := e.trackedOriginal(planned) // what the agent has saved about the file
	lastMerge := e.savedMergeState(fileRecord)
	database := e.readDatabase(ctx, planned.Name, fileRecord)

	isBareDatabase := fileRecord.Database != "" // The agent sets this field only where there is no text.
	if isBareDatabase {
		return versionsOfBareDatabase(database, lastMerge.Base, raftTable), nil
	}

	text, err := e.readText(planned.Name, database)
	if err != nil {
		return fileVersions{}, err
	}
	mergeInput := fileRecord.MergeInput(lastMerge, text)
	mergeInput.Table = raftTable
	mergeInput.TableType = dict.TypeHash
	return fileVersions{
		text:             text,
		database:         database,
		previousDatabase: e.readPreviousDatabase(fileRecord),
		base:             mergeInput.Base,
		raftTable:        raftTable,
		mergeInput:       mergeInput,
	}, nil
}

// versionsOfBareDatabase returns the versions of a table without a text.
func versionsOfBareDatabase(database databaseFile, base, raftTable *packed.Table) fileVersions {
	return fileVersions{
		text:             new(packed.Table),
		database:         database,
		previousDatabase: base, // Every merge has taken its entries from the database.
		base:             base,
		raftTable:        raftTable,
	}
}

// withDatabaseAsBase returns the versions of a file whose raft table has received the entries that the database has now.
func (v fileVersions) withDatabaseAsBase() fileVersions {
	v.base = v.database.entries
	v.mergeInput.MergeState = adoptedfile.MergeState{Base: v.base, PreviousFile: v.base}
	return v
}

// readPreviousDatabase reads the copy of a database that the agent keeps in its data directory. It returns nil if there is none.
func (e *Export) readPreviousDatabase(fileRecord adoptedfile.Original) *packed.Table {
	store := adoptedfile.Store(e.revert.Observed.AgentDataDir())
	return store.LastEffective(fileRecord)
}

// readDatabase reads a table as Postfix would. If Postfix cannot read it, the result has no entries, because no line has taken effect.
func (e *Export) readDatabase(ctx context.Context, name dict.Name, fileRecord adoptedfile.Original) databaseFile {
	database := databaseFile{
		entries:            new(packed.Table),
		isSeparateFromText: hasDatabase(name),
		isNewerThanText:    !isTextNewer(name),
		hasUnmergedKeys:    fileRecord.LastMerge.HasUnmergedKeys,
		hasAliases:         fileRecord.Type == dict.TypeAliases,
	}
	loaded, err := load.Table(ctx, e.postfix, name, e.revert.Settings.UTF8())
	if err != nil {
		return database
	}
	database.entries = tableOfSource(loaded)
	database.hasAliases = loaded.Aliases
	return database
}

// hasDatabase reports whether Postfix reads a table from the output of postmap(1), and not from its text.
func hasDatabase(table dict.Name) bool {
	return dict.DatabaseSuffix(table.Type) != ""
}

// readText reads the text of a table, in the format from which its database is built.
func (e *Export) readText(name dict.Name, database databaseFile) (*packed.Table, error) {
	file := api.AdoptedFile{Path: name.Map, Type: dict.TypeHash, NoUTF8: !e.revert.Settings.UTF8()}
	if database.hasAliases {
		file.Type = dict.TypeAliases
	}
	return adoptedfile.ReadEntries(file)
}
