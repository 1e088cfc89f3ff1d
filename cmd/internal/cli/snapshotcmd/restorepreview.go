package snapshotcmd

import (
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
)

// describePlannedRestore returns the sentences with which the preview of a restore opens on a terminal. There is one for each table that the
// restore would create or drop, or whose entries it would change.
func describePlannedRestore(report api.RestoreReport) []string {
	var sentences []string
	for _, table := range report.Changes {
		counts := describe.CountsOfRestore(table)
		switch {
		case table.Created:
			sentences = append(sentences, describe.PlannedCreation(table.Table, table.Added))
		case table.Dropped:
			sentences = append(sentences, "This would drop the table "+table.Table+", which is not in the snapshot.")
		case counts != describe.EntryCounts{}:
			sentences = append(sentences, describe.PlannedChange(table.Table, counts))
		}
	}
	return sentences
}
