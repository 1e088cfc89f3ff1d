package exporter

// Usually Postfix does not read an original file until the revert has ended. But it already does in two cases:
//
//   - main.cf names the file again, because a template or an interrupted revert has put it back.
//   - The agent watches the file, and imports each new version of it into the raft table.
//
// Mail may then depend on recent edits of the file, so the revert must not overwrite them.

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/postfix/catalog"
)

// isBackInUse reports whether main.cf or master.cf names an original table again. The plan lists each such place as a Drift.
func (e *Export) isBackInUse(t *plan.Table) bool {
	return slices.ContainsFunc(e.revert.Drifts, func(drift baseline.Drift) bool { return drift.Table.Name == t.Name })
}

// mergeVersion returns the entries of a raft table with the edits of a file that Postfix reads. A version that the agent would hold may be
// an accident, and so only adds entries.
func mergeVersion(t *plan.Table, file fileVersions, inTable *packed.Table) *packed.Table {
	if file.version == nil {
		return inTable // Postfix cannot read the file either, so no mail depends on its edits.
	}
	if file.base == nil {
		return withAdditions(file, inTable)
	}
	result := filemerge.MergeInFileOrder(filemerge.Input{
		TableType: file.tableType,
		HasLists:  file.isAliases || slices.ContainsFunc(t.Uses, holdsLists),
		Base:      file.base,
		Version:   file.version,
		Table:     inTable,
		OldText:   file.oldText,
	})
	readText := func() *packed.Table { return cmp.Or(file.text, new(packed.Table)) }
	if result.Hold(filemerge.Evidence{ReadText: readText}) != "" {
		return withAdditions(file, inTable)
	}
	return result.Entries
}

func holdsLists(use *plan.Use) bool {
	return catalog.Named(use.Parameter.Name).HoldsRecipientLists()
}

// withAdditions returns the entries of a raft table, and those unmerged entries of a version whose keys it lacks.
func withAdditions(file fileVersions, inTable *packed.Table) *packed.Table {
	if dict.IsPattern(file.tableType) {
		return withAddedRules(file, inTable)
	}
	added, _ := file.unmergedEntries(file.version, inTable)
	return withValues(inTable, added)
}

// mergeWatched is mergeVersion for a watched file. The agent stores no base for such a file, but only the digest of its last import. So the
// base is known only if it is the present version.
func (e *Export) mergeWatched(t *plan.Table, file fileVersions, inTable *packed.Table) (entries, base *packed.Table) {
	imported := cmp.Or(e.store().ImportedDigest(t.RaftTable), e.trackedOriginal(t).Digest)
	if file.version == nil || hasDigest(file.version, imported) || file.version.Digest() == inTable.Digest() {
		return inTable, file.version
	}

	// If another node watches a file too, the raft table may be the newer one.
	if imported == "" || len(e.revert.Observed.Agent.OtherWatchers(t.RaftTable)) > 0 {
		file.base = nil
		return withAdditions(file, inTable), nil
	}

	// The import may have been refused. The program that writes the file knows best which entries exist.
	t.AddAdvice(fmt.Sprintf("its watched file is newer than the raft table, and keeps its entries; to see what it lacks, run: "+
		"postraft table diff %s %s", t.RaftTable, tablefile.ShellQuote(t.Name.Map)))
	return file.version, file.version
}
