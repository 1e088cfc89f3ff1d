package app

// This file has the hints for "postraft put" that depend on what Postfix uses the table for. A hint that suits one table does harm in
// another: an empty table of recipients rejects the mail that a missing one defers, and the value OK admits the sender that somebody
// wanted to block. The agent is asked only after the command has failed.

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
)

// purposeOf says what a table is for. The result has no uses unless the agent answers promptly.
func (a *App) purposeOf(ctx context.Context, table string) api.TablePurpose {
	purpose, err := a.DetailsClient().WithTimeout(completionTimeout).Purpose(ctx, table)
	if err != nil {
		return api.TablePurpose{Table: table}
	}
	return purpose
}

// missingTableHint says how to get a table that does not exist. typoHint guesses which other table was meant, and may be empty.
func (a *App) missingTableHint(purpose api.TablePurpose, typoHint string) string {
	table := purpose.Table
	isUsed := len(purpose.UsedBy) > 0
	switch {
	case purpose.RenamedTo != "" && isUsed:
		return "it was renamed; write " + describe.PostfixName(purpose.RenamedTo) + " in main.cf, or run: " +
			a.Suggest("table rename", purpose.RenamedTo, table).String()
	case purpose.RenamedTo != "":
		return "it was renamed to " + purpose.RenamedTo
	case typoHint != "" && !isUsed:
		return typoHint
	case purpose.Source != "":
		return "its entries come from a source; see: " + a.Suggest("status").String()
	case purpose.VersionToRestore != 0 && isUsed:
		return "restore it with: " + a.RestoreByVersion(table, purpose.VersionToRestore).String()
	case purpose.VersionToRestore != 0:
		return "restore it with: " + a.RestoreByVersion(table, purpose.VersionToRestore).String() +
			"; or create a new one with: " + a.Suggest("table create", table).String()
	case typoHint != "":
		return typoHint + "; otherwise, " + a.newTableHint(purpose) // The entries may be in that table, for example after a rename.
	default:
		return a.newTableHint(purpose)
	}
}

// newTableHint says how to start a table of which no earlier version is known.
func (a *App) newTableHint(purpose api.TablePurpose) string {
	if purpose.ValidatesRecipients {
		return "Postfix would reject mail for whatever the table lacks, so import all its entries with: " +
			a.Suggest("table import", purpose.Table, "FILE").String()
	}
	return "create a new one with: " + a.Suggest("table create", purpose.Table).String()
}

// MissingValueError returns the error for a "postraft put" that has only a table and a key.
func (a *App) MissingValueError(cmd *cobra.Command, table, key string) error {
	mistake := cmderr.WrongArgumentCount(cmd, []string{table, key})
	// cobra checks the arguments first, so the token for --api has not been read yet.
	if a.CheckGlobalFlags(cmd, nil) != nil {
		return mistake
	}
	if a.purposeOf(cmd.Context(), bareTableName(table)).IsList {
		mistake.Hint = "Postfix only checks that the key exists in this table, so use the value OK"
	}
	return mistake
}
