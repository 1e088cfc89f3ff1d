package app

// This file reports a change that has replaced the content of a table: an import, a sync from a source, or the restore of a version.

import (
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// PrintImportResult prints the result of a sync, or of a restore that needs no confirmation.
func (a *App) PrintImportResult(result tables.ImportResult) error {
	// The next sync would revert an undo.
	done := a.DescribeImport("Synchronized "+result.Table, result).WithUndo(Suggestion{})
	return a.PrintImportReply(done, api.ImportReply{ImportResult: result})
}

// PrintImportReply prints the counts of an import, with the confirmation done unless it was a dry run.
func (a *App) PrintImportReply(done Confirmation, reply api.ImportReply) error {
	result := reply.ImportResult
	reply.Review = a.Review
	// Scripts expect standard output to have only the counts, and standard error to be empty without a reason.
	if a.Review.Preview != nil && !a.JSON && (a.Review.Preview.AffectsMail || a.IsInteractive()) {
		a.WritePreviewEntries(screen.ResultWriter(a.Stderr))
		a.WritePreviewRoutes(screen.ResultWriter(a.Stderr))
	}
	if result.Refused != "" {
		a.Warnf("without --dry-run this would be refused: %s", result.Refused)
	}
	if result.DryRun {
		return a.PrintResult(reply, "%s: %s (dry run: nothing was changed)", result.Table, describe.ImportCounts(result))
	}
	return a.PrintChange(done, reply, "%s: %s", result.Table, describe.ImportCounts(result))
}

// DescribeImport confirms a change of the content of a table. action starts the sentence, as in "Imported FILE into TABLE".
func (a *App) DescribeImport(action string, result tables.ImportResult) Confirmation {
	done := Confirmationf("%s: %s.", action, describe.EntryCounts{Added: result.Added, Changed: result.Changed, Removed: result.Removed})
	switch {
	case !result.Differs && result.Modified() == 0:
		return Confirmationf("Nothing was changed, because %s already has that content.", result.Table)
	case result.Was == 0:
		return done.WithUndo(a.Suggest("table drop", result.Table))
	case dict.IsReserved(result.Table):
		return done.WithUndo(a.RestoreByVersion(result.Table, result.Version-1)) // "undo --index" refuses to change tokens.
	default:
		return done.WithUndo(a.UndoByIndex(result.Version))
	}
}
