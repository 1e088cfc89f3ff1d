package apiv1

// This file chooses the advice that accompanies a refused "postraft table import".
//
// The default advice for a refusal says how to override it. In two cases, following the default advice could lose mail, so a safer step
// is recommended instead:
//
//   - The import would delete too many entries. The file often contains only the new entries: advise --merge before --force.
//   - The file is empty and the table is missing. An empty table of recipients rejects all mail: advise a restore, not "table create".

import (
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/server/gate"
)

// explainImportRefusal adds the safer advice to the error of an import. It returns any other error unchanged.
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

// withMergeAdvice adds advice to the refusal of an import that would delete more entries than the table's limit allows.
func withMergeAdvice(refusal *api.Error) error {
	details := refusal.Subject // describes the table and the input
	var safeStep, forcedStep string
	switch {
	case details.IsEmpty:
		safeStep = "the input has no entries, so check what has produced it"
		forcedStep = "only to empty the table, use --force"
	case dict.IsPattern(details.Type):
		safeStep = "an import replaces all rules, so add yours to the output of: postraft table export " + details.Table
		forcedStep = "only to delete the others, use --force"
	default:
		safeStep = "to add the entries and keep the others, import with --merge"
		forcedStep = "only to delete the others, use --force"
	}

	// AdviseUnchanged sets the full advice, after the words "nothing was changed". A terminal shows the shorter Summary.Hint instead.
	advised := refusal.AdviseUnchanged("%s; %s, or raise the limit: %s", safeStep, forcedStep, api.RaiseRemovalLimit(details))
	advised.Summary.Hint = safeStep + "; " + forcedStep
	return advised
}

// withRestoreAdvice adds advice to the refusal of an empty import into a missing table. While a table of recipients is missing, Postfix
// defers their mail. Once the table exists but is empty, Postfix rejects the mail, so restoring an earlier version is safer.
func withRestoreAdvice(r *gate.Request, refusal *api.Error) error {
	usage, err := r.Session.Purpose(r.Context(), r.Table) // what Postfix uses the table for
	if err != nil {
		return refusal // The default advice is better than an unrelated error.
	}
	hasEarlierVersion := usage.VersionToRestore != 0
	if !usage.ValidatesRecipients || !hasEarlierVersion {
		return refusal
	}
	return refusal.Advise("the command that wrote it may have failed; restore the table with: postraft table restore %s --at-version %d",
		r.Table, usage.VersionToRestore)
}
