package importer

// "adopt --watch" publishes a file: from then on, the agent keeps a raft table equal to it. If that raft table already exists, as after a
// host was reset, replaced or restored, either of the two may be the newer one. This file makes sure that the file overwrites nothing
// without the operator's consent:
//
//	raft table   file            result of "--keep --watch lists"
//	talk         talk announce   announce is added, and the plan says so
//	talk board   talk            refused, because board would be deleted on all relays

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/ops/tables"
)

// An overwrite describes what a file would do to its raft table. Both lists contain keys, or the rules of a pattern table.
type overwrite struct {
	added []string
	lost  []string // deleted or changed
}

func findOverwrite(tableType string, inTable, inFile *packed.Table) overwrite {
	var found overwrite
	if dict.IsPattern(tableType) {
		for _, change := range pattern.DiffLines(rulesOf(inTable.All()), rulesOf(inFile.All())) {
			if change.Added {
				found.added = append(found.added, change.Text)
			} else {
				found.lost = append(found.lost, change.Text)
			}
		}
		return found
	}
	for change := range fsm.Diff(inTable, inFile) {
		if change.Old == nil {
			found.added = append(found.added, string(change.Key))
		} else {
			found.lost = append(found.lost, string(change.Key))
		}
	}
	return found
}

// rulesOf returns the lines of a pattern table, without comments and empty lines.
func rulesOf(entries iter.Seq2[[]byte, []byte]) []string {
	var lines []string
	for _, line := range entries {
		lines = append(lines, string(line))
	}
	return slices.DeleteFunc(lines, isCommentOrEmpty)
}

// acceptAdditions reports whether a table that this run migrates is to be published with --keep, and only adds entries to its raft table.
// If so, it lists those entries in the plan.
func acceptAdditions(ctx context.Context, p *plan.Plan, agent *client.Client, t *plan.Table) (bool, error) {
	if !p.Options.Keep || !p.IsToBeWatched(t) || !t.HasOriginalFile() {
		return false, nil
	}
	table, err := fetchTable(ctx, agent, t.RaftTable)
	if err != nil {
		return false, err
	}
	inFile, err := packed.Build(t.Source.All)
	if err != nil {
		return false, err
	}
	found := findOverwrite(table.Type, table.Permanent(), inFile)
	if len(found.lost) > 0 {
		return false, nil
	}
	added := verify.Abridge(found.added)
	if t.HasPasswords() && dict.IsPattern(table.Type) {
		added = "rules with passwords, which are not shown"
	}
	t.AddAdvice(fmt.Sprintf("the file only adds entries to the raft table %s: %s", t.RaftTable, added))
	return true, nil
}

// CheckWatchedFiles compares the files that this run is to publish with their raft tables, if an earlier run has migrated them. It adds
// an edit for each file that may overwrite its raft table, and returns an error for the first that may not.
func (o *OriginalEdits) CheckWatchedFiles(ctx context.Context, p *plan.Plan, files []api.AdoptedFile) error {
	for _, file := range files {
		if !slices.Contains(p.PutBack, file.Table) && !isResumed(p, file.Table) {
			continue
		}
		if err := o.checkWatchedFile(ctx, p, file); err != nil {
			return err
		}
	}
	return nil
}

// isResumed reports whether --watch names a file that this host has published before, but that its agent has never imported. That is the
// state after a reset, in which the agent refuses to overwrite the raft table by itself.
func isResumed(p *plan.Plan, raftTable string) bool {
	agent := p.Observed.Agent
	isNamedAgain := slices.ContainsFunc(p.Tables, func(t *plan.Table) bool {
		return t.PublishedAs == raftTable && t.RaftTable == "" && p.IsToBeWatched(t)
	})
	return isNamedAgain && adopted.Store(agent.DataDir).ImportedDigest(raftTable) == ""
}

// isUnchangedSinceMigration reports whether a raft table still has the entries that were migrated from this host's file. The file is
// then the newer of the two, and the agent imports it without help.
func isUnchangedSinceMigration(p *plan.Plan, raftTable string, inTable *packed.Table) bool {
	originals, _ := adopted.Store(p.Observed.Agent.DataDir).Originals() // After an error, the operator has to decide.
	return slices.ContainsFunc(originals, func(original adopted.Original) bool {
		return original.Table == raftTable && original.Digest == inTable.Digest().String()
	})
}

func (o *OriginalEdits) checkWatchedFile(ctx context.Context, p *plan.Plan, file api.AdoptedFile) error {
	inFile, err := adopted.ReadOriginal(ctx, o.postfix, file)
	if err != nil {
		return api.Errorf(api.Config, "--watch %s: read %s: %v", file.Table, file.Path, err)
	}
	table, err := fetchTable(ctx, o.agent, file.Table)
	if api.HasKind(err, api.NoTable) {
		o.lostTables = append(o.lostTables, lostTable{file: file, entries: inFile})
		o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to the raft table %s, which is created again", file.Path, file.Table))
		return nil
	}
	if err != nil {
		return err
	}
	inTable := o.entriesAfterEdits(file.Table, table)
	isPutBack := slices.Contains(p.PutBack, file.Table) // Until now, Postfix has used the raft table instead of the file.
	if inTable.Digest() == inFile.Digest() || !isPutBack && isUnchangedSinceMigration(p, file.Table, inTable) {
		return nil
	}

	found := findOverwrite(table.Type, inTable, inFile)
	edit := fileEdit{Edit: adopted.Edit{Base: inTable, File: inFile}, original: file, replacesTable: true}
	differs := api.Errorf(api.BadData, "--watch %s: the raft table has other entries than %s, which would overwrite them", file.Table, file.Path)
	watchers := p.DescribeOtherWatchers(file.Table)
	switch {
	case isPutBack && lagsBehindText(file, inFile):
		return differs.Advise("nothing was changed; that database differs from its text, so rebuild it with postmap or postalias, " +
			"and repeat the command")
	case p.Options.Keep && len(found.lost) == 0:
		edit.hasLocalAliases = file.Type == dict.TypeAliases
		edit.isNamed = p.IsNamedByOnly(file.Table)
		o.addEdit(edit, table)
	case isPutBack && p.IsWatchedHere(file.Table): // The next change of the file would have overwritten the table anyway.
		o.Warnings = append(o.Warnings, fmt.Sprintf("%s has other entries than the raft table %s, and Postfix will use those of the file",
			file.Path, file.Table))
	case watchers != "":
		return differs.Advise("nothing was changed; %s, so copy that file to this relay, or omit --watch on this relay", watchers)
	case p.Options.Replace:
		o.addEdit(edit, table)
	case len(found.lost) == 0:
		return differs.Advise("nothing was changed; the file only adds entries; to publish them, repeat the command with --keep")
	default:
		return differs.Advise("nothing was changed; they differ in: %s; %s", verify.Abridge(found.lost), plan.OverwriteAdvice(file.Table))
	}
	return nil
}

// A lostTable is the raft table of a published file in a cluster that was rebuilt without it.
type lostTable struct {
	file    api.AdoptedFile
	entries *packed.Table // of the file
}

// createLostTables creates the lost tables from their files. It fails if somebody has restored one of them meanwhile.
func (o *OriginalEdits) createLostTables(ctx context.Context) error {
	for _, lost := range o.lostTables {
		tableType, _ := dict.SourceOptions{}.ForType(lost.file.Type)
		var versionOfMissingTable uint64
		options := tables.ImportOptions{Type: tableType, NoUTF8: lost.file.NoUTF8, Force: true, IfVersion: &versionOfMissingTable}
		if _, err := o.agent.Import(ctx, lost.file.Table, options, lost.entries.All()); err != nil {
			return fmt.Errorf("create the raft table %s: %w", lost.file.Table, err)
		}
	}
	return nil
}

// entriesAfterEdits returns the permanent entries that a raft table has once the edits are carried over.
func (o *OriginalEdits) entriesAfterEdits(raftTable string, table *fsm.Table) *packed.Table {
	for _, e := range o.fileEdits {
		if e.original.Table == raftTable {
			return e.ApplyTo(table).Entries
		}
	}
	return table.Permanent()
}

// lagsBehindText reports whether a file is a database with other entries than its source text. While Postfix used the raft table, nobody had
// a reason to run postmap(1).
func lagsBehindText(file api.AdoptedFile, inDatabase *packed.Table) bool {
	database, isDatabase := dbfile.ParseName(file.Database)
	if !isDatabase {
		return false
	}
	inText, err := adopted.ReadEntries(api.AdoptedFile{Path: database.Map, Type: file.Type, NoUTF8: file.NoUTF8})
	return err == nil && inText.Digest() != inDatabase.Digest()
}
