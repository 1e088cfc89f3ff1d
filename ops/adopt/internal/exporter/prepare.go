package exporter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
)

// This file decides what the file of an original table must contain when a migration is reverted, and whether it already does.
// Nothing is written here.
//
// A file gets the permanent entries of its raft table, and keeps the lines which that table has never received (unmerged.go). The
// exceptions are files that Postfix reads at present, because mail may depend on what they have now:
//
//   - A file that main.cf names again, or that the agent watches, keeps the edits that Postfix obeys (inuse.go).
//   - An alias file that local(8) never stopped reading is not overwritten. The entries of the raft table go to a new file beside it,
//     such as /etc/aliases.raft, so that both local(8) and the users of the raft table keep their answers.

// chooseContents decides what the file of an original table gets.
func (e *Export) chooseContents(ctx context.Context, t *plan.Table) error {
	raftTable, exists := e.cluster.Table(t.RaftTable)
	if !exists {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is missing", t.RaftTable, t.Name)
	}
	needsSameType := dict.IsPattern(raftTable.Type) || dict.IsPattern(t.Name.Type)
	if needsSameType && raftTable.Type != t.Name.Type {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is of a different type", t.RaftTable, t.Name)
	}

	file := e.readVersions(ctx, t, raftTable)
	inTable := raftTable.Permanent()
	mayLoseLines := !e.isAliasFileInUse(t)
	hasRules := dict.IsPattern(raftTable.Type)

	entries := inTable
	switch {
	case e.revert.IsWatchedHere(t.RaftTable):
		entries, file.base = e.mergeWatched(t, file, inTable)
	case e.isBackInUse(t):
		entries = mergeVersion(t, file, inTable)
	case mayLoseLines && hasRules && file.version != nil && file.base != nil:
		entries = withAddedRules(file, inTable)
	}
	if mayLoseLines && hasRules {
		entries = withDisabledRules(t, file, entries)
	}

	wanted := newContents(t.RaftTable, raftTable, entries)
	wanted.keep(e.findNeededEntries(ctx, t.RaftTable, raftTable, entries))
	if mayLoseLines && !hasRules {
		wanted.keepUnmerged(findUnmergedLines(file, wanted.entries))
	}
	e.contents[t] = wanted

	for _, note := range wanted.describeTemporaryEntries() {
		t.AddNote(note)
	}
	if mayLoseLines {
		adviseOnEntries(t, file, inTable, withValues(entries, wanted.unmerged.effective))
		adviseOnIneffectiveLines(t, wanted.unmerged)
	}
	return nil
}

// store returns the agent's data directory.
func (e *Export) store() adoptedfile.Store {
	return adoptedfile.Store(e.revert.Observed.AgentDataDir())
}

// trackedOriginal returns what the agent knows about the file of a table. It is zero if that is nothing, or cannot be read.
func (e *Export) trackedOriginal(t *plan.Table) adoptedfile.Original {
	if original := e.originals[t.RaftTable]; isFileOf(original, t) {
		return original
	}
	return adoptedfile.Original{}
}

// isFileOf reports whether a table has the file that the agent knows. The type of its database may have changed since the migration.
func isFileOf(original adoptedfile.Original, t *plan.Table) bool {
	if database, isBare := dbfile.ParseName(original.Database); isBare {
		return database.Map == t.Name.Map
	}
	return original.Path == t.Name.Map
}

// compareFile compares an original table with the contents that it should get, and stores the outcome in t; see compareEntries. If it is
// an alias file that must not be overwritten, the plan is redirected to a new file first.
func (e *Export) compareFile(ctx context.Context, t *plan.Table) error {
	if err := e.compareEntries(ctx, t); err != nil {
		return err
	}
	// Redirect changes t.Name, so each iteration examines a longer name: aliases, aliases.raft, and so on. The loop ends at the first that
	// local(8) does not read, or that needs no change.
	for e.isAliasFileInUse(t) {
		if t.State == plan.Equal {
			return nil
		}
		t.AddNote(fmt.Sprintf("the alias file %s differs from the raft table, and is left unchanged", t.Name.Map))
		e.revert.Redirect(t, t.Name.Map+".raft")
		if err := e.compareEntries(ctx, t); err != nil {
			return err
		}
	}
	if !e.isBareDatabase(t) { // Only a text can hold notes.
		t.MissingNotes = e.contents[t].countMissingNotes(t.Source)
	}
	return nil
}

// adviseOnOtherWriter says that a tool will overwrite a file which this run of the revert changes, or which an earlier one has changed.
func (e *Export) adviseOnOtherWriter(t *plan.Table) {
	if t.State == plan.Equal && !e.store().HasOwnWrite(t.RaftTable) {
		return
	}
	if sign := e.revert.SignOfOtherWriter(t.Name.Map); sign != "" {
		t.AddAdvice(fmt.Sprintf("another tool seems to write %s (%s), and its next run will erase the changes from the raft table; "+
			"add them to that tool's repository or database first", t.Name.Map, sign))
	}
}

// isBareDatabase reports whether an original table is a database without source text. It must not get one, because a panel such as Plesk
// changes only the database. A later migration would watch the text, and a run of postmap(1) would undo the panel's changes.
//
// A table whose text was renamed or deleted after the migration is no such table, and needs a text for the next run of postmap(1). Only
// the agent can tell the two apart. If it has lost its data, any working database without a text counts as bare.
func (e *Export) isBareDatabase(t *plan.Table) bool {
	wasBare := e.trackedOriginal(t).Database != ""
	isReadable := t.Source != nil
	return e.mayBeBare(t) && (wasBare || isReadable)
}

// mayBeBare reports whether a table lacks a text, and is not known to have had one at its migration.
func (e *Export) mayBeBare(t *plan.Table) bool {
	original := e.trackedOriginal(t)
	hadText := original.Path != "" && original.Database == ""
	return !hadText && lacksText(t.Name)
}

func lacksText(table dict.Name) bool {
	_, err := os.Lstat(table.Map)
	return errors.Is(err, fs.ErrNotExist)
}

// compareEntries reads an original table, and sets its State. Its Source and Counts are set if it has a text that can be edited, or is a
// bare database. Otherwise Source is nil, and Export.Write creates the text.
func (e *Export) compareEntries(ctx context.Context, t *plan.Table) error {
	t.Source = nil
	t.State = plan.Differs
	current, err := e.loadTable(ctx, t, t.Name)
	if err != nil {
		// The file is missing or unreadable, and will be replaced. The agent may remember its format.
		if original := e.trackedOriginal(t); original.Type != "" {
			t.IsAliasFile = original.Type == dict.TypeAliases
		}
		return nil
	}
	t.IsAliasFile = current.Aliases // A site may build its aliases with postmap(1), which would take a colon for part of the name.
	e.hasEntriesOnDisk[t] = current.Entries > 0
	isTextInOrder := current.Kind == load.SourceText || e.contents[t].explains(current.TextMismatch)
	if !isTextInOrder && !e.isAliasFileInUse(t) && !e.mayBeBare(t) {
		return nil // No text file agrees with the database, so both will be replaced.
	}

	differences, err := e.contents[t].differences(current)
	if err != nil {
		return err
	}
	t.Source = current
	t.Counts = e.contents[t].countChanges(current, differences)
	if len(differences) == 0 {
		t.State = plan.Equal
	}
	return nil
}

// isAliasFileInUse reports whether an original table is an alias file that local(8) still reads.
func (e *Export) isAliasFileInUse(t *plan.Table) bool {
	if t.IsAliasTable() {
		return maincf.Names(e.revert.Settings.Value("alias_maps"))[t.Name.String()]
	}
	return e.revert.Settings.IsAliasFile(t.Name)
}
