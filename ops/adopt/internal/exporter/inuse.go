package exporter

// A revert writes each raft table into its original file, such as /etc/postfix/virtual. Usually Postfix does not read that file until the
// revert has ended. But it already does in two cases:
//
//   - The agent watches the file, and imports each new version of it into the raft table.
//   - main.cf names the file again, because a template or an interrupted revert has put it back.
//
// Mail may then depend on recent edits of the file, so the revert must not overwrite them. It makes a three-way merge instead, as git does.
// The merge base has the entries that the raft table has received from the file so far.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
)

// isBackInUse reports whether main.cf or master.cf names an original table again. The plan lists each such place as a Drift.
func (e *Export) isBackInUse(t *plan.Table) bool {
	return slices.ContainsFunc(e.revert.Drifts, func(drift baseline.Drift) bool { return drift.Table.Name == t.Name })
}

// entriesForFileInUse chooses what a file gets that Postfix already reads: the entries of the raft table, its own, or a merge of both.
func (e *Export) entriesForFileInUse(ctx context.Context, t *plan.Table, raftTable *fsm.Table) *packed.Table {
	inRaft := raftTable.Permanent() // Entries that expire are left out.
	loaded, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8())
	if err != nil {
		return inRaft // Postfix cannot read the file either, so no mail depends on its edits.
	}
	inFile := tableOfSource(loaded)
	if e.awaitsImport(t, inFile) && inFile.Digest() != inRaft.Digest() {
		t.AddAdvice(fmt.Sprintf("its watched file is newer than the raft table, and keeps its entries; to see what it lacks, run: "+
			"postraft table diff %s %s", t.RaftTable, tablefile.ShellQuote(t.Name.Map)))
		return inFile
	}
	return e.mergeFileEdits(ctx, t, raftTable, inFile)
}

// mergeFileEdits returns the entries of a raft table, plus the edits of its file. inFile has the entries that Postfix finds in the file.
func (e *Export) mergeFileEdits(ctx context.Context, t *plan.Table, raftTable *fsm.Table, inFile *packed.Table) *packed.Table {
	base := e.mergeBaseOf(t)
	input := adoptedfile.MergeInput{
		Base:         base,
		PreviousFile: base, // The merge would skip an edit that PreviousFile already has, as too old.
		File:         inFile,
		Table:        raftTable.Permanent(),
		TableType:    raftTable.Type,
	}
	if base != nil && hasDatabase(t.Name) {
		// A database such as virtual.db can be older than the merge base. If its text is readable, the old entries can be recognized.
		if versions, err := e.readVersions(ctx, t, input.Table); err == nil {
			input.File = withDatabaseEdits(base, versions)
		}
	}
	return adoptedfile.Decide(input).Entries
}

// mergeBaseOf returns the merge base that the agent has saved for a table, or nil if there is none.
func (e *Export) mergeBaseOf(t *plan.Table) *packed.Table {
	fileRecord := e.trackedOriginal(t)
	if fileRecord.WasRemoved {
		return nil // The file has been created anew, so the entries that it lacks are no deletions.
	}
	return e.savedMergeState(fileRecord).Base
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
