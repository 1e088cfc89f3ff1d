package exporter

// Before a revert overwrites an original file, such as /etc/postfix/virtual, it must know which lines the raft table has never received.
// This file reads the versions that unmerged.go compares for that: the text, the database, and the merge base that the agent has saved.

import (
	"context"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// fileVersions has the versions of a table with fixed keys that decide what becomes of its lines.
type fileVersions struct {
	base     *packed.Table // the entries that the raft table has received from the file; nil if they are unknown
	text     *packed.Table // empty for a database without source text
	database *packed.Table // equals text for a texthash table
	table    *packed.Table // the entries that the file would get if it had no unmerged lines

	// previousDatabase is database at the agent's last merge, or else at the migration. It is nil if that is unknown.
	previousDatabase *packed.Table

	// merged is table after a three-way merge of the text. That merge leaves out conflicts, and edits that are too old to be trusted.
	merged *packed.Table

	// suspectKeys are the sorted keys that the merge has skipped because the text seems to be another file, such as a package's default.
	suspectKeys []string

	hasDatabase     bool
	isDatabaseNewer bool // than the text, as after "postmap -i"
	isAliasFile     bool
}

// readVersions reads the files of an original table. isReadable is false if the table has lost its text, and so has no lines to keep.
func (e *Export) readVersions(ctx context.Context, t *plan.Table, entries *packed.Table) (v fileVersions, isReadable bool) {
	original := e.trackedOriginal(t)
	v = fileVersions{
		text:            new(packed.Table),
		database:        new(packed.Table),
		table:           entries,
		hasDatabase:     dict.DatabaseSuffix(t.Name.Type) != "",
		isDatabaseNewer: !isTextNewer(t.Name),
		isAliasFile:     original.Type == dict.TypeAliases,
	}
	// If Postfix cannot read the database, it stays empty here, because no line has taken effect.
	if current, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8()); err == nil {
		v.database = tableOfSource(current)
		v.isAliasFile = current.Aliases
	}

	saved := e.savedMergeState(original)
	wasMigratedWithoutText := original.Database != ""
	if wasMigratedWithoutText {
		v.base = saved.Base
		v.previousDatabase = saved.Base // Every merge has read the database.
		return v, true
	}

	file := api.AdoptedFile{Path: t.Name.Map, Type: dict.TypeHash, NoUTF8: !e.revert.Settings.UTF8()}
	if v.isAliasFile {
		file.Type = dict.TypeAliases
	}
	text, err := adoptedfile.ReadEntries(file)
	if err != nil {
		return fileVersions{}, false
	}
	mergeInput := original.Facts(saved, text)
	mergeInput.Table = entries
	mergeInput.TableType = dict.TypeHash
	decision := adoptedfile.Decide(mergeInput)

	v.text = text
	v.base = mergeInput.Base
	v.previousDatabase = adoptedfile.Store(e.revert.Observed.AgentDataDir()).LastEffective(original)
	v.merged = decision.Entries
	v.suspectKeys = decision.Skipped
	return v, true
}
