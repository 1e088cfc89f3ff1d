package exporter

// The operator is told of each entry in which a file and its raft table have disagreed, because this relay may afterwards answer
// differently from the others. The notes quote only keys, because a value may be a password.

import (
	"fmt"
	"maps"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// adviseOnEntries names the keys or rules that only this relay will have, and those that its file gets again. wanted has the entries
// that Postfix will find in the file, without the temporary ones.
func adviseOnEntries(t *plan.Table, file fileVersions, inTable, wanted *packed.Table) {
	own := filemerge.Compare(file.tableType, inTable, wanted)
	adviseOnKeys(t, "these lines have never reached the raft table, and take effect on this relay only", slices.Concat(own.Added, own.Changed))
	adviseOnKeys(t, "these entries are missing from the file but not from the raft table, so the file gets them again", restoredKeys(file, wanted))
}

// adviseOnIneffectiveLines names the unmerged entries that Postfix will not find.
func adviseOnIneffectiveLines(t *plan.Table, lines unmergedLines) {
	adviseOnKeys(t, "these lines have never reached the raft table, and take effect only after postmap or postalias",
		sortedKeys(lines.awaitingPostmap))
	adviseOnKeys(t, "these lines differ from the raft table, which may never have received them, so they become comments",
		sortedKeys(lines.commentedOut))
	adviseOnKeys(t, "these entries differ from the raft table, and only the indexed file has them, so they stay only in its saved copy",
		sortedKeys(lines.dropped))
}

// restoredKeys returns the keys of the base that a file has lost, and gets again.
func restoredKeys(file fileVersions, wanted *packed.Table) []string {
	if file.base == nil {
		return nil
	}
	var keys []string
	for _, entries := range []*packed.Table{file.text, file.version} {
		if entries != nil {
			keys = append(keys, filemerge.Compare(file.tableType, file.base, entries).Deleted...)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	wantedKeys := filemerge.KeysOf(file.tableType, wanted)
	keys = slices.DeleteFunc(keys, func(key string) bool {
		wasNeverInText := file.oldText != nil && !filemerge.ValueOf(file.oldText, key).Exists
		return wasNeverInText || !filemerge.ValueOf(wantedKeys, key).Exists
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// adviseOnKeys adds a note that lists some keys, unless there are none.
func adviseOnKeys(t *plan.Table, text string, keys []string) {
	if len(keys) > 0 {
		t.AddAdvice(fmt.Sprintf("%s: %s", text, verify.Abridge(keys)))
	}
}

func sortedKeys(values map[string][]byte) []string {
	return slices.Sorted(maps.Keys(values))
}
