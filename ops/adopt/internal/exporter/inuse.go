package exporter

// Postfix may already read a file that a revert is about to write: the agent watches the file, or a template or an interrupted revert has
// put it back into main.cf. Mail may depend on the edits of such a file, so this file merges them into the entries of the raft table.
//
// Postfix obeys the database, such as virtual.db, and not the text. But "postraft adopt" merges a text without running postmap(1), so the
// database can also be behind the merge base, which has the entries that the raft table has received from the file:
//
//	merge base   text   database   database at the last merge   the edit that counts
//	ann          bob    bob        ann                          bob
//	ann          bob    ann        ann                          none, because the line awaits postmap
//	ann          ann    bob        ann                          bob, which stems from "postmap -i"
//	bob          bob    ann        ann                          none, because the database is behind

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
)

// isBackInUse reports whether main.cf or master.cf already names an original table again, in place of its raft table.
func (e *Export) isBackInUse(t *plan.Table) bool {
	return slices.ContainsFunc(e.revert.Drifts, func(drift baseline.Drift) bool { return drift.Table.Name == t.Name })
}

// mergeFileEdits returns the entries of a raft table, with those edits of its original file that Postfix obeys.
func (e *Export) mergeFileEdits(ctx context.Context, t *plan.Table, raftTable *fsm.Table) *packed.Table {
	current, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8())
	if err != nil {
		return raftTable.Permanent() // Postfix cannot read the file either, so no mail depends on its edits.
	}
	inUse := tableOfSource(current)
	if e.awaitsImport(t, inUse) && inUse.Digest() != raftTable.Permanent().Digest() {
		t.AddAdvice(fmt.Sprintf("its watched file is newer than the raft table, and keeps its entries; to see what it lacks, run: "+
			"postraft table diff %s %s", t.RaftTable, tablefile.ShellQuote(t.Name.Map)))
		return inUse
	}

	input := adoptedfile.MergeInput{File: inUse, Table: raftTable.Permanent(), TableType: raftTable.Type}
	if original := e.trackedOriginal(t); !original.WasRemoved {
		input.Base = e.savedMergeState(original).Base
		input.PreviousFile = input.Base // An edit that is in effect cannot be dormant.
	}
	if input.Base != nil && hasDatabase(t.Name) {
		// Without a readable text, nothing shows that the database is behind.
		if versions, err := e.readVersions(ctx, t, input.Table); err == nil {
			input.File = withEditsInEffect(input.Base, versions)
		}
	}
	return adoptedfile.Decide(input).Entries
}

// withEditsInEffect returns a merge base, plus those differences of the database that count as edits in the examples above.
func withEditsInEffect(base *packed.Table, versions fileVersions) *packed.Table {
	editor := base.Edit()
	for difference := range fsm.Diff(base, versions.database.entries) {
		values := versions.valuesOf(string(difference.Key))
		switch {
		case !isEditInEffect(values):
			// The key keeps the value of the merge base.
		case values.database.exists:
			editor.Put(difference.Key, difference.New)
		default:
			editor.Delete(difference.Key)
		}
	}
	return editor.Table()
}

// isEditInEffect reports whether the database has moved away from the merge base in one key, rather than lagging behind it.
func isEditInEffect(values keyValues) bool {
	if values.base.agreesWith(values.database) {
		return false // The two only spell an alias differently.
	}
	isBuiltFromText := values.text.agreesWith(values.database)
	wasUpToDate := values.base.agreesWith(values.previousDatabase)
	return isBuiltFromText || wasUpToDate
}

// hasDatabase reports whether Postfix reads a table from the output of postmap(1), and not from its text.
func hasDatabase(table dict.Name) bool {
	return dict.DatabaseSuffix(table.Type) != ""
}

// awaitsImport reports whether the agent watches the file of a table, and has not imported these entries of it. If another node watches a
// file too, the raft table may be the newer one.
func (e *Export) awaitsImport(t *plan.Table, file *packed.Table) bool {
	if !e.revert.IsWatchedHere(t.RaftTable) || len(e.revert.Observed.Agent.OtherWatchers(t.RaftTable)) > 0 {
		return false
	}
	imported := adoptedfile.Store(e.revert.Observed.AgentDataDir()).ImportedDigest(t.RaftTable)
	lastKnown := cmp.Or(imported, e.trackedOriginal(t).Digest)
	return lastKnown != "" && lastKnown != file.Digest().String()
}
