package adoptedfile

// This file words the warning of "postraft status" about an adopted file: one that a raft table has replaced, such as /etc/postfix/virtual.

import (
	"fmt"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/postfix/localtarget"
)

// OldDifferenceCause completes a sentence about a text that has an old difference.
const OldDifferenceCause = "already differed from its database at the migration, or from the table at its last merge"

// A Report is the warning that a file was edited, and that its raft table does not have the edit. A Report never quotes keys or values.
type Report struct {
	Summary string
	Details string
	Advice  string
	Impact  api.Impact
	Edit    api.FileEdit // for a summary of several files
}

// Report returns the warning about a file with IsEdited. command is the repair to advise, such as "postraft adopt --apply --repair".
func (f *TrackedFile) Report(command string) Report {
	if f.facts.Text == nil {
		return f.reportUnreadable(command)
	}
	report := Report{Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table), Impact: api.ImpactOutdated}
	report.Edit = api.FileEdit{Path: f.Path, Command: command, NeedsCommand: true}
	if f.repair.IsEmptied {
		report.Edit.Changes = "it has no entries any more"
		report.Details = fmt.Sprintf("it has no entries any more, but the table keeps %d of them", len(f.repair.Skipped))
		report.Advice = fmt.Sprintf(`to list their keys and end this warning, run "%s" on that relay; to remove an entry, use postraft delete`,
			command)
		return report
	}

	rebuildCommand := "postmap"
	if f.Type == dict.TypeAliases {
		rebuildCommand = "newaliases"
	}
	changes := Compare(f.facts.TableType, f.facts.Table, f.repair.Entries)
	report.Edit.Changes = counts(changes, f.repair)
	report.Details = fmt.Sprintf("%s, and %s does not update the table (%s)", f.cause(), rebuildCommand, report.Edit.Changes)
	report.Advice = fmt.Sprintf(`to merge only those changes into the table, run "%s" on that relay; to discard them, rename the file`, command)
	hasOldDifferences := len(f.repair.OldDifferences) > 0
	if hasOldDifferences {
		report.Advice = adviceOnOldDifference(command)
	} else if f.repair.Entries.Digest() == f.facts.Table.Digest() {
		report.Advice = fmt.Sprintf(`to list the keys and end this warning, run "%s" on that relay; the table keeps its values`, command)
	}

	addsCommandOrFileAlias := f.Type == dict.TypeAliases && len(changes.LocalTargets(f.repair.Entries)) > 0
	tableHasNoOwnChanges := f.repair.Entries.Digest() == f.facts.Text.Digest()
	switch {
	case addsCommandOrFileAlias:
		report.Details += "; a new alias " + localtarget.Consequence
		report.Advice = "move such aliases to a file that is not migrated, and add that to alias_maps; then, " + report.Advice
		report.Edit.FirstStep = fmt.Sprintf("move the new command and file aliases of %s to a file that is not migrated, and add that to alias_maps",
			f.Path)
	case tableHasNoOwnChanges && !hasOldDifferences:
		report.Advice += "; to let the file replace the table whenever it changes, reload the agent with this in postraft.cf: watch_file = " +
			WatchSetting(f.AdoptedFile)
	}
	return report
}

// ReportDeployed is Report for a table that "postraft apply" deploys. It advises no merge, because the next deployment would stop at that.
func (f *TrackedFile) ReportDeployed(command string) Report {
	report := f.Report(command)
	if f.repairOnlyListsKeys() {
		return report
	}
	report.Edit.NeedsDeployment = true
	return f.withoutMerge(report, joinSteps(report.Edit.FirstStep, api.DeploymentAdvice(f.Path)))
}

// ReportWatched is Report for a table that another relay imports from watchedFile, such as "hash:/etc/postfix/virtual on mx1". It advises no
// merge, because the next import would revert that.
func (f *TrackedFile) ReportWatched(command, watchedFile string) Report {
	report := f.Report(command)
	if f.repairOnlyListsKeys() {
		return report
	}
	copyLines := fmt.Sprintf("copy the edited lines of %s into the watched file %s", f.Path, watchedFile)
	report.Edit.FirstStep = joinSteps(report.Edit.FirstStep, copyLines)
	return f.withoutMerge(report, report.Edit.FirstStep)
}

// repairOnlyListsKeys reports whether a repair is known to leave the table as it is.
func (f *TrackedFile) repairOnlyListsKeys() bool {
	return f.facts.Text != nil && f.repair.Entries.Digest() == f.facts.Table.Digest()
}

// withoutMerge returns a report whose advice is to take some steps that bring the edit into the table in place of a merge.
func (f *TrackedFile) withoutMerge(report Report, steps string) Report {
	// The steps end the warning, unless the agent cannot see that, or the table keeps some values that differ from the text.
	isUnreadable := f.facts.Text == nil
	report.Edit.NeedsCommand = isUnreadable || len(f.repair.Conflicts) > 0 || len(f.repair.Skipped) > 0
	if report.Edit.NeedsCommand {
		steps = joinSteps(steps, fmt.Sprintf(`to end this warning, run "%s" on that relay`, report.Edit.Command))
	}
	report.Advice = steps + "; to discard the changes, rename the file"
	return report
}

// joinSteps returns the advice to take two steps in order. The first may be empty.
func joinSteps(first, second string) string {
	if first == "" {
		return second
	}
	return first + "; then, " + second
}

// cause says why a text differs from its table.
func (f *TrackedFile) cause() string {
	isEdited := f.facts.isTextEdited()
	switch {
	case f.facts.IsRecreated, isEdited && len(f.repair.Skipped) > 0:
		return "it was replaced after the migration"
	case len(f.repair.OldDifferences) == 0 && len(f.repair.Skipped) == 0:
		return "it was edited after the migration"
	case isEdited:
		return "it was edited, and " + OldDifferenceCause
	default:
		return "it " + OldDifferenceCause
	}
}

// counts summarizes a decision without any key.
func counts(changes Changes, decision Decision) string {
	text := changes.Counts()
	if len(decision.Conflicts) > 0 {
		text += fmt.Sprintf(", %d in conflict", len(decision.Conflicts))
	}
	if len(decision.Skipped) > 0 {
		text += fmt.Sprintf(", %d kept as in the table", len(decision.Skipped))
	}
	return text
}

// reportUnreadable describes a file whose entries are unknown. They may well equal those of the table.
func (f *TrackedFile) reportUnreadable(command string) Report {
	report := Report{
		Summary: fmt.Sprintf("the adopted file %s was rewritten, and the agent cannot compare it with table %s", f.Path, f.Table),
		Details: "the agent cannot read its entries; if they have changed since the migration, Postfix does not see that",
		Advice: fmt.Sprintf(`to compare it and merge any changes into the table, run "%s" on that relay; if the file is obsolete, rename it`,
			command),
		Impact: api.ImpactUnknown,
		Edit:   api.FileEdit{Path: f.Path, Changes: "the agent cannot read it", Command: command, NeedsCommand: true},
	}
	if f.HasOldDifference() {
		report.Details = "the agent cannot read its entries, but it " + OldDifferenceCause
		report.Advice = adviceOnOldDifference(command)
	}
	return report
}

// adviceOnOldDifference leaves the choice to the operator. The text may be years old, and a repair would then delete valid entries.
func adviceOnOldDifference(command string) string {
	return fmt.Sprintf(`if the text is right, run "%s" on that relay, and review the keys; if the table is right, rename the file`, command)
}
