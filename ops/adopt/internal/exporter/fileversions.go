package exporter

// This file reads what an original file has, and what its raft table has received from it. Package filemerge defines the terms version and
// base. Nothing is changed here.

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/tables/threeway"
)

// fileVersions has the entries of one original table. A field is nil if it is unknown, or if its file is missing or unreadable.
type fileVersions struct {
	tableType string // of the raft table
	isAliases bool   // the file has the format of aliases(5)

	text    *packed.Table
	version *packed.Table // what Postfix would obey; it differs from the text after "postmap -i" or a forgotten postmap
	base    *packed.Table
	oldText *packed.Table // see filemerge.Input
}

// readVersions reads the files of a table, and what the agent has stored about them.
func (e *Export) readVersions(ctx context.Context, t *plan.Table, raftTable *fsm.Table) fileVersions {
	original := e.trackedOriginal(t)
	file := fileVersions{
		tableType: raftTable.Type,
		isAliases: original.Type == dict.TypeAliases,
		oldText:   e.store().OldText(original),
	}
	if loaded, err := e.loadTable(ctx, t, e.nameOfVersion(t)); err == nil {
		file.version = tableOfSource(loaded)
		file.isAliases = loaded.Aliases
	}

	text := api.AdoptedFile{Path: t.Name.Map, Type: raftTable.Type, NoUTF8: !e.revert.Settings.UTF8()}
	if file.isAliases {
		text.Type = dict.TypeAliases
	}
	if entries, err := adoptedfile.ReadEntries(text); err == nil {
		file.text = entries
	}

	file.base = e.readBase(original, raftTable, file.version)
	if dict.IsPattern(raftTable.Type) && !e.revert.IsWatchedHere(t.RaftTable) { // The raft table gets all lines of a watched text.
		file.text = withoutNoteComments(file.text, raftTable)
		file.version = withoutNoteComments(file.version, raftTable)
	}
	return file
}

// readBase returns the base of a file, or nil if it is unknown.
//
// The agent makes a version the base without a merge at an upgrade, and whenever a revert has written it. The result lacks what the raft
// table has not received for that reason, or a second run would delete the unmerged lines that the first has kept.
func (e *Export) readBase(original adoptedfile.Original, raftTable *fsm.Table, version *packed.Table) *packed.Table {
	base := version // A user other than root cannot read the stored base, but an unedited file still has it.
	if !hasDigest(version, original.Digest) {
		base = e.store().Base(original)
	}
	if base == nil {
		return nil
	}

	var unreceived []string
	for _, left := range original.Report.LeftOut.Keys {
		if left.Reason == api.LeftOutOwnWrite || left.Reason == api.LeftOutUpgrade {
			unreceived = append(unreceived, left.Key)
		}
	}
	if len(unreceived) > 0 && original.Report.LeftOut.Unlisted > 0 {
		// The list is incomplete, so any key that the table lacks may belong to it.
		unreceived = append(unreceived, filemerge.Compare(raftTable.Type, raftTable.Permanent(), base).Added...)
	}
	if dict.IsPattern(raftTable.Type) && e.store().HasOwnWrite(original.Table) {
		base = withoutOwnLines(base, raftTable, isBlankOrComment) // They have no key under which the agent could list them.
	}
	return withoutKeys(raftTable.Type, base, unreceived)
}

// nameOfVersion returns the table that has the present version of a file. After a move from hash to lmdb, virtual.db is abandoned, and
// still has the entries that were deleted since.
func (e *Export) nameOfVersion(t *plan.Table) dict.Name {
	files, err := e.trackedOriginal(t).Locate()
	if err != nil || files.Indexed.Type == "" || e.revert.IsWatchedHere(t.RaftTable) {
		return t.Name
	}
	return files.Indexed
}

// loadTable reads one of the names of a table as Postfix would. It refuses an alias file that somebody has indexed with postmap(1), which
// takes the colon for part of each name.
func (e *Export) loadTable(ctx context.Context, t *plan.Table, name dict.Name) (*load.Source, error) {
	loaded, err := load.Table(ctx, e.postfix, name, e.revert.Settings.UTF8())
	if err != nil {
		return nil, err
	}
	if hasDatabase(name) && !loaded.Aliases && e.trackedOriginal(t).Type == dict.TypeAliases {
		return nil, fmt.Errorf("read %s: postalias has not built it", name)
	}
	return loaded, nil
}

// withoutKeys returns the other entries of a table, or the other rules of a pattern table.
func withoutKeys(tableType string, entries *packed.Table, keys []string) *packed.Table {
	if len(keys) == 0 {
		return entries
	}
	if dict.IsPattern(tableType) {
		return linesOfText(threeway.WithRulesFrom(tableType, pattern.Text(entries.All()), nil, keys))
	}
	editor := entries.Edit()
	for _, key := range keys {
		editor.Delete([]byte(key))
	}
	return editor.Table()
}

// hasDigest reports whether entries, which may be nil, have a digest.
func hasDigest(entries *packed.Table, digest string) bool {
	return entries != nil && entries.Digest().String() == digest
}

// hasDatabase reports whether Postfix reads a table from the output of postmap(1), and not from its text.
func hasDatabase(table dict.Name) bool {
	return dict.DatabaseSuffix(table.Type) != ""
}

func tableOfSource(source *load.Source) *packed.Table {
	editor := new(packed.Table).Edit()
	for key, value := range source.All {
		editor.Put(key, value)
	}
	return editor.Table()
}

// linesOfText returns the entries of a pattern table, which are the lines of its text.
func linesOfText(text []byte) *packed.Table {
	return tableOfSource(&load.Source{All: pattern.Entries(text)})
}
