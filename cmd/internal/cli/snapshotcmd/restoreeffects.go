package snapshotcmd

// This file words what a restore does to each table and token. The counts of entries do not show that a revoked token works again, or that
// a table has lost "--on-problem refuse".

import (
	"fmt"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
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

// sideEffects returns a warning for each token that a restore changes, and for each table that gets other settings.
func sideEffects(report api.RestoreReport) []string {
	var warnings []string
	for _, token := range report.Tokens {
		warnings = append(warnings, "the restore "+describe.TokenChange(token))
	}
	if len(report.Tokens) == 0 && slices.ContainsFunc(report.Changes, changesTokens) {
		// The report does not name them.
		warnings = append(warnings, "the tokens are restored too: newer ones stop working, and revoked ones work again")
	}
	for _, table := range report.Changes {
		if changes := describeNewSettings(table); len(changes) > 0 {
			warnings = append(warnings, fmt.Sprintf("the restore changes the settings of table %s: %s", table.Table, strings.Join(changes, ", ")))
		}
	}
	return warnings
}

func changesTokens(table tables.RestoredTable) bool {
	return table.Table == dict.TokenTable && table.Added+table.Changed+table.Removed > 0
}

// describeNewSettings returns a phrase such as "on-problem from refuse to warn" for each setting that changes in an existing table.
func describeNewSettings(table tables.RestoredTable) []string {
	if table.Created || table.Dropped {
		return nil
	}
	var changes []string
	if table.Type != table.PreviousType {
		changes = append(changes, fmt.Sprintf("type from %s to %s", table.PreviousType, table.Type))
	}
	if table.Settings.NoUTF8 != table.PreviousSettings.NoUTF8 {
		changes = append(changes, fmt.Sprintf("no-utf8 from %t to %t", table.PreviousSettings.NoUTF8, table.Settings.NoUTF8))
	}
	previous := describe.Settings(table.PreviousSettings.Settings)
	for i, setting := range describe.Settings(table.Settings.Settings) {
		if setting != previous[i] {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", setting.Flag, previous[i].Value, setting.Value))
		}
	}
	return changes
}
