package adoptedfile

// This file words the warning of "postraft status" about an adopted file.
// It first works out what has happened to the file, and then describes that event.

import (
	"errors"
	"fmt"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/postfix/localtarget"
)

// DormantEditCause completes a sentence about a text that has a dormant edit.
const DormantEditCause = "has edits that were held back because they may be outdated"

// A Report is the warning that a file was edited, and that its raft table does not have the edit. A Report never quotes keys or values.
type Report struct {
	Summary string
	Details string
	Advice  string
	Impact  api.Impact
	Edit    api.FileEdit // for a summary of several files
}

// A fileEvent is what has happened to an adopted file.
type fileEvent int

const (
	rewrittenUnreadable    fileEvent = iota // it may have changed, and the agent cannot read it
	emptied                                 // it has lost all its entries
	replaced                                // it was deleted and created again, or lacks so many entries that it seems to be another file
	edited                                  // it has any other change
	editedWithDormantEdits                  // it has such a change, and dormant edits too
	onlyDormantEdits                        // it has not been edited since its last merge
)

// eventOf returns what has happened to a file that needs a warning.
func eventOf(cache fileCache) fileEvent {
	if !cache.isReadable() {
		return rewrittenUnreadable
	}
	isEdited := cache.facts.isFileEdited()
	hasSkippedKeys := len(cache.repair.Skipped) > 0
	switch {
	case cache.repair.IsEmptied:
		return emptied
	case cache.facts.IsRecreated, isEdited && hasSkippedKeys:
		return replaced
	case len(cache.repair.DormantEdits) == 0 && !hasSkippedKeys:
		return edited
	case isEdited:
		return editedWithDormantEdits
	default:
		return onlyDormantEdits
	}
}

// Report returns the warning about a file with IsEdited. command is the repair to advise, such as "postraft adopt --apply --repair".
func (f *TrackedFile) Report(command string) Report {
	switch eventOf(f.cache) {
	case rewrittenUnreadable:
		return f.reportUnreadable(command)
	case emptied:
		return f.reportEmptied(command)
	case replaced:
		return f.reportDifference("it was replaced after the migration", command)
	case editedWithDormantEdits:
		return f.reportDifference("it was edited, and "+DormantEditCause, command)
	case onlyDormantEdits:
		return f.reportDifference("it "+DormantEditCause, command)
	default:
		return f.reportDifference("it was edited after the migration", command)
	}
}

// reportDifference describes a file whose entries differ from the table. cause says why they do.
func (f *TrackedFile) reportDifference(cause, command string) Report {
	repair := f.cache.repair
	changes := Compare(f.cache.facts.TableType, f.cache.facts.Table, repair.Entries)
	changeCounts := counts(changes, repair)
	report := Report{
		Summary: f.differsSummary(),
		Details: fmt.Sprintf("%s (%s)", cause, changeCounts),
		Advice:  f.adviceOnDifference(command),
		Impact:  api.ImpactOutdated,
		Edit:    api.FileEdit{Path: f.Path, Changes: changeCounts, Command: command, NeedsCommand: true},
	}

	if f.mergeErr != nil {
		report.Details += "; the agent does not merge it, because " + f.mergeErr.Error()
	}

	addsCommandOrFileAlias := f.Type == dict.TypeAliases && localtarget.AreIntroduced(f.cache.facts.Table.All(), repair.Entries.All())
	switch {
	case addsCommandOrFileAlias:
		report.Details += "; a new alias " + localtarget.Consequence
		report.Advice = "move such aliases to a file that is not migrated, and add that to alias_maps; then, " + report.Advice
		report.Edit.FirstStep = fmt.Sprintf("move the new command and file aliases of %s to a file that is not migrated, and add that to alias_maps",
			f.Path)
	case errors.Is(f.mergeErr, errOtherWriters):
		report.Advice += "; " + f.adviceOnWriters()
	case f.awaitsRebuild():
		step := fmt.Sprintf(`run "%s"`, f.rebuildCommand())
		report.Details += "; that has no effect until somebody runs " + f.rebuildProgram()
		if f.Type == dict.TypeAliases {
			report.Details += " or newaliases"
		}
		report.Advice = fmt.Sprintf(`%s on that relay; to review the keys first, run "%s"; to discard them, rename the file`, step, command)
		report.Edit.FirstStep = step
		report.Edit.NeedsCommand = false
	case !f.isMigrated && f.isSafeToWatch():
		report.Advice += "; to let the file replace the table whenever it changes, reload the agent with this in postraft.cf: watch_file = " +
			WatchSetting(f.AdoptedFile)
	}
	return report
}

// awaitsRebuild reports whether the text has an edit that the agent will merge as soon as postmap(1) has built the database.
func (f *TrackedFile) awaitsRebuild() bool {
	facts := f.cache.facts
	if !f.isMigrated || f.IndexedAs == "" || f.mergeErr != nil || facts.checkMergeable() != nil {
		return false
	}
	return Decide(facts).Entries.Digest() != facts.Table.Digest()
}

func (f *TrackedFile) rebuildProgram() string {
	if f.Type == dict.TypeAliases {
		return "postalias"
	}
	return "postmap"
}

func (f *TrackedFile) rebuildCommand() string {
	return f.rebuildProgram() + " " + tablefile.ShellQuote(f.IndexedAs)
}

func (f *TrackedFile) adviceOnWriters() string {
	return "to have each edit take effect, let only root write the file and its directory, or publish it with postraft adopt --apply --watch " +
		f.Table
}

// ReportDatabase returns the warning about changes that only the database has, as after "postmap -d". ok is false if none are unmerged.
func (f *TrackedFile) ReportDatabase() (report Report, ok bool) {
	step := fmt.Sprintf(`if the indexed file is right, make the same change in the text; then run "%s"`, f.rebuildCommand())
	report = Report{
		Summary: fmt.Sprintf("the indexed file of %s differs from its text and from table %s", f.Path, f.Table),
		Advice:  step + " on that relay",
		Impact:  api.ImpactOutdated,
		Edit:    api.FileEdit{Path: f.Path, Changes: "only its indexed file has changed", FirstStep: step},
	}
	switch {
	case f.IndexedAs == "" || f.lastRead.err != nil:
		return Report{}, false
	case f.mergeErr != nil && f.lastRead.hasDatabaseEdit():
		report.Details = "the agent does not merge it, because " + f.mergeErr.Error()
		if errors.Is(f.mergeErr, errOtherWriters) {
			report.Advice = f.adviceOnWriters()
		}
		return report, true
	case f.LastMerge.HasUnmergedKeys:
		report.Details = "the agent deletes a key only if the text has lost it too, and merges neither conflicts nor an older indexed file"
		return report, true
	default:
		return Report{}, false
	}
}

func (f *TrackedFile) differsSummary() string {
	return fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table)
}

func (f *TrackedFile) adviceOnDifference(command string) string {
	switch {
	case len(f.cache.repair.DormantEdits) > 0:
		return adviceOnDormantEdits(command)
	case f.cache.changesTable():
		return fmt.Sprintf(`to merge only those changes into the table, run "%s" on that relay; to discard them, rename the file`, command)
	default:
		return fmt.Sprintf(`to list the keys and end this warning, run "%s" on that relay; the table keeps its values`, command)
	}
}

// isSafeToWatch reports whether the file could overwrite the whole table without a loss, as it would with the setting watch_file.
func (f *TrackedFile) isSafeToWatch() bool {
	tableHasNoOwnChanges := f.cache.repair.Entries.Digest() == f.cache.facts.File.Digest()
	return tableHasNoOwnChanges && len(f.cache.repair.DormantEdits) == 0
}

// reportEmptied describes a file that has lost all its entries. A merge never empties a table, so it advises "postraft delete".
func (f *TrackedFile) reportEmptied(command string) Report {
	return Report{
		Summary: f.differsSummary(),
		Details: fmt.Sprintf("it has no entries any more, but the table keeps %d of them", len(f.cache.repair.Skipped)),
		Advice:  fmt.Sprintf(`to list their keys and end this warning, run "%s" on that relay; to remove an entry, use postraft delete`, command),
		Impact:  api.ImpactOutdated,
		Edit:    api.FileEdit{Path: f.Path, Changes: "it has no entries any more", Command: command, NeedsCommand: true},
	}
}

// ReportWatched is Report for a table that another relay imports from watchedFile, such as "hash:/etc/postfix/virtual on mx1". It advises no
// merge, because the next import would revert that.
func (f *TrackedFile) ReportWatched(command, watchedFile string) Report {
	report := f.Report(command)
	if f.repairOnlyListsKeys() {
		return report
	}
	copyLines := fmt.Sprintf("copy the edited lines of %s into the watched file %s", f.Path, watchedFile)
	if f.cache.isReadable() && f.awaitsRebuild() {
		report.Edit.FirstStep = "" // postmap would not help.
	}
	report.Edit.FirstStep = joinSteps(report.Edit.FirstStep, copyLines)
	return f.withoutMerge(report, report.Edit.FirstStep)
}

// repairOnlyListsKeys reports whether a repair is known to leave the table as it is.
func (f *TrackedFile) repairOnlyListsKeys() bool {
	return f.cache.isReadable() && !f.cache.changesTable()
}

// withoutMerge returns a report whose advice is to take some steps that bring the edit into the table in place of a merge.
func (f *TrackedFile) withoutMerge(report Report, steps string) Report {
	// The steps end the warning, unless the agent cannot see that, or the table keeps some values that differ from the text.
	isUnreadable := !f.cache.isReadable()
	report.Edit.NeedsCommand = isUnreadable || f.cache.leavesEditsOut()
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
	if f.HasDormantEdits() {
		report.Details = "the agent cannot read its entries, but it " + DormantEditCause
		report.Advice = adviceOnDormantEdits(command)
	}
	return report
}

// adviceOnDormantEdits leaves the choice to the operator. The text may be years old, and a repair would then delete valid entries.
func adviceOnDormantEdits(command string) string {
	return fmt.Sprintf(`if the text is right, run "%s" on that relay, and review the keys; if the table is right, rename the file`, command)
}
