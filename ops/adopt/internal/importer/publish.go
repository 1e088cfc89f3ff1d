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
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// compareWithTable returns what a file would do to its raft table. The comments of a pattern table do not count.
func compareWithTable(tableType string, inTable, inFile *packed.Table) filemerge.Changes {
	if dict.IsPattern(tableType) {
		return filemerge.CompareLines(rulesOf(inTable.All()), rulesOf(inFile.All()))
	}
	return filemerge.Compare(tableType, inTable, inFile)
}

// rulesOf returns the lines of a pattern table, without comments and empty lines.
func rulesOf(entries iter.Seq2[[]byte, []byte]) []string {
	var lines []string
	for _, line := range entries {
		lines = append(lines, string(line))
	}
	return slices.DeleteFunc(lines, isCommentOrEmpty)
}

// acceptAdditions reports whether a table that this run migrates is to be published, and only adds entries to its raft table. That takes
// --keep, unless they are all temporary entries that a revert has kept. If so, it lists those entries in the plan.
func acceptAdditions(ctx context.Context, p *plan.Plan, raftTables *tableCache, t *plan.Table) (bool, error) {
	if !p.IsToBeWatched(t) || !t.HasOriginalFile() {
		return false, nil
	}
	table, err := raftTables.current(ctx, t.RaftTable)
	if err != nil {
		return false, err
	}
	inFile, err := packed.Build(t.Source.All)
	if err != nil {
		return false, err
	}
	changes := compareWithTable(table.Type, table.Permanent(), inFile)
	if len(changes.Changed)+len(changes.Deleted) > 0 {
		return false, nil
	}
	added := verify.Abridge(changes.Added)
	isOnlyWatcher := p.DescribeOtherWatchers(t.RaftTable) == ""
	if len(changes.Added) > 0 && isOnlyWatcher && areKeptEntries(t, changes.Added) {
		t.AddAdvice(fmt.Sprintf("the file has kept these temporary entries, and %s: %s", keptEntriesStay, added))
		return true, nil
	}
	if !p.Options.Keep {
		return false, nil
	}
	if t.HasPasswords() && dict.IsPattern(table.Type) {
		added = "rules with passwords, which are not shown"
	}
	t.AddAdvice(fmt.Sprintf("the file only adds entries to the raft table %s: %s", t.RaftTable, added))
	return true, nil
}
