package apiv1

// This file has the advice for a refused import of a file. The general advice for each refusal says how to get past it. For two of them,
// that would lose mail if the file is not what its sender thinks, so the harmless step comes first here.

import (
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
)

// explainImportRefusal returns the error of an import with the advice for a file, if that differs from the general one.
func explainImportRefusal(r *gate.Request, err error) error {
	refusal := api.Classify(err)
	switch refusal.Reason {
	case api.ReasonRemovalLimit:
		return withMergeAdvice(refusal)
	case api.ReasonEmptyText:
		return withRestoreAdvice(r, refusal)
	default:
		return err
	}
}

// withMergeAdvice advises on an import that would delete too much. Its file often has only the new entries, and forcing it would then
// empty the table.
func withMergeAdvice(refusal *api.Error) error {
	var harmless, forced string
	switch {
	case refusal.Subject.IsEmpty:
		harmless = "the input has no entries, so check what has produced it"
		forced = "only to empty the table, use --force"
	case dict.IsPattern(refusal.Subject.Type):
		harmless = "an import replaces all rules, so add yours to the output of: postraft table export " + refusal.Subject.Table
		forced = "only to delete the others, use --force"
	default:
		harmless = "to add the entries and keep the others, import with --merge"
		forced = "only to delete the others, use --force"
	}
	advised := refusal.AdviseUnchanged("%s; %s, or raise the limit: %s", harmless, forced, api.RaiseRemovalLimit(refusal.Subject))
	advised.Summary.Hint = harmless + "; " + forced
	return advised
}

// withRestoreAdvice advises on the import of an empty text into a missing table. The general advice is to create the table empty. If it
// has had recipients, Postfix would then reject the mail that it defers now.
func withRestoreAdvice(r *gate.Request, refusal *api.Error) error {
	purpose, err := r.Session.Purpose(r.Context(), r.Table)
	if err != nil || !purpose.ValidatesRecipients || purpose.VersionToRestore == 0 {
		return refusal
	}
	return refusal.Advise("the command that wrote it may have failed; restore the table with: postraft table restore %s --at-version %d",
		r.Table, purpose.VersionToRestore)
}
