package app

// This file reports a change that has replaced the content of a table: an import, a sync from a source, or the restore of a version.
//
// A script gets the counts of added, changed and removed entries on standard output. A person at a terminal gets a Confirmation, which is a
// sentence such as "Imported FILE into TABLE: 2 added.", usually with the command that undoes the change.

import (
	"fmt"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// PrintSync prints the result of a sync. It suggests no undo, because the next sync would revert that.
func (a *App) PrintSync(result tables.ImportResult) error {
	done := summarizeImport("Synchronized "+result.Table, result)
	return a.PrintImport(done, api.ImportReply{ImportResult: result})
}

// PrintImport prints the counts of an import, with the confirmation done unless it was a dry run.
func (a *App) PrintImport(done Confirmation, reply api.ImportReply) error {
	result := reply.ImportResult
	reply.Review = a.Review
	isForPerson := result.DryRun && a.PreviewsForPerson()
	// Scripts expect standard output to have only the counts, and standard error to be empty without a reason.
	if a.Preview().AffectsMail && !a.JSON && !isForPerson {
		a.WritePreview(screen.ResultWriter(a.Stderr))
	}
	if a.Review.Preview == nil && result.Refused != "" {
		a.Review.Preview = &api.Preview{Refused: result.Refused} // The reply has no preview. RunE prints the refusal.
	}
	if isForPerson {
		a.PrintPreview(describePlannedImport(result))
		return nil
	}
	if result.DryRun {
		return a.PrintResult(reply, "%s: %s (dry run: nothing was changed)", result.Table, describe.ImportCounts(result))
	}
	return a.PrintChange(done, reply, "%s: %s", result.Table, describe.ImportCounts(result))
}

func describePlannedImport(result tables.ImportResult) string {
	counts := describe.CountsOfImport(result)
	switch {
	case !hasChangedTable(result):
		return fmt.Sprintf("The table %s already has that content.", result.Table)
	case result.Was == 0:
		return describe.PlannedCreation(result.Table, result.Added)
	default:
		return describe.PlannedChange(result.Table, counts)
	}
}

// DescribeImport returns the confirmation of an import or a restore, with its undo. action starts the sentence, as in "Imported FILE into
// TABLE". undoFlags are added if the undo is "undo --index".
func (a *App) DescribeImport(action string, result tables.ImportResult, undoFlags ...string) Confirmation {
	return summarizeImport(action, result).WithUndo(a.undoOfImport(result, undoFlags...))
}

func summarizeImport(action string, result tables.ImportResult) Confirmation {
	if !hasChangedTable(result) {
		return Confirmationf("Nothing was changed, because %s already has that content.", result.Table)
	}
	counts := describe.CountsOfImport(result)
	return Confirmationf("%s: %s.", action, counts)
}

// undoOfImport returns the command that reverts an import, or zero if there is nothing to revert. flags are for "undo --index".
func (a *App) undoOfImport(result tables.ImportResult, flags ...string) Suggestion {
	isNewTable := result.Was == 0 // Was is the version before the import.
	importIndex := result.Version // The version of a table is the raft index of its last change.
	switch {
	case !hasChangedTable(result):
		return Suggestion{}
	case isNewTable:
		return a.Suggest("table drop", result.Table)
	case dict.IsReserved(result.Table):
		// "undo --index" refuses to change the table of tokens, so that is restored as it was just before the import.
		return a.RestoreByVersion(result.Table, importIndex-1)
	default:
		return a.UndoByIndex(importIndex).With(flags...)
	}
}

// hasChangedTable reports whether an import had any effect. Modified only counts entries, while Differs covers the table as a whole.
func hasChangedTable(result tables.ImportResult) bool {
	return result.Modified() > 0 || result.Differs
}
