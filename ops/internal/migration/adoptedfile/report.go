package adoptedfile

// This file words the warning of "postraft status" about an adopted file: one that a raft table has replaced, such as /etc/postfix/virtual.
// It first works out what has happened to the file, and then describes that event.

import (
	"fmt"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/localtarget"
)

// A Report is the warning that a file was edited, and that its raft table does not have the edit. A Report never quotes keys or values.
type Report struct {
	Summary string
	Details string
	Advice  string
	Impact  api.Impact
}

// A fileEvent is what has happened to an adopted file. An "old difference" means that the text already disagreed with its database at the
// migration, for example after a forgotten postmap.
type fileEvent int

const (
	rewrittenUnreadable     fileEvent = iota // it has a new size or time, and the agent has no permission to read it
	emptied                                  // it has lost all its entries
	replaced                                 // it was deleted and created again, or lacks so many entries that it seems to be another file
	edited                                   // it has any other change
	editedWithOldDifference                  // it has such a change, and an old difference too
	onlyOldDifference                        // it has not been written since the migration
)

// event returns what has happened to a file that differs from its table.
func (f *TrackedFile) event() fileEvent {
	if f.edit.File == nil {
		return rewrittenUnreadable
	}
	// A merge does not delete the keys of a file that has lost most of them. It lists them in Spared.
	hasLostMostKeys := len(f.merge.Spared) > 0
	wasWritten := f.editStamp != f.Stamp // The file has a new size or modification time.
	switch {
	case hasLostMostKeys && f.edit.LeavesNoEntries(f.Type):
		return emptied
	case f.WasRemoved, wasWritten && hasLostMostKeys:
		return replaced
	case !f.HasOldDifference():
		return edited
	case wasWritten:
		return editedWithOldDifference
	default:
		return onlyOldDifference
	}
}

// Report returns the warning about an edited file. repair is the command to advise, such as "postraft adopt --apply --repair".
func (f *TrackedFile) Report(repair string) Report {
	switch f.event() {
	case rewrittenUnreadable:
		return f.reportUnreadable(repair)
	case emptied:
		return f.reportEmptied(repair)
	case replaced:
		return f.reportDifference("it was replaced after the migration", repair)
	case editedWithOldDifference:
		return f.reportDifference("it was edited after the migration, and already differed from its database before", repair)
	case onlyOldDifference:
		return f.reportDifference("it already differed from its database at the migration", repair)
	default:
		return f.reportDifference("it was edited after the migration", repair)
	}
}

// reportDifference describes a file with entries that a merge can carry over. cause says why they differ from the table.
func (f *TrackedFile) reportDifference(cause, repair string) Report {
	rebuildCommand := "postmap"
	if f.Type == dict.TypeAliases {
		rebuildCommand = "newaliases"
	}
	details := fmt.Sprintf("%s, and %s does not update the table (%s)", cause, rebuildCommand, f.merge.Counts())
	advice := fmt.Sprintf(`to merge only those changes into the table, run "%s" on that relay; to discard them, rename the file`, repair)
	if f.HasOldDifference() {
		advice = adviceOnOldDifference(repair)
	}

	addsCommandOrFileAlias := f.Type == dict.TypeAliases && len(f.merge.LocalTargets()) > 0
	switch {
	case addsCommandOrFileAlias:
		details += "; a new alias " + localtarget.Consequence
		advice = "move such aliases to a file that is not migrated, and add that to alias_maps; then, " + advice
	case f.isSafeToWatch():
		advice += "; to let the file replace the table whenever it changes, reload the agent with this in postraft.cf: watch_file = " +
			WatchSetting(f.AdoptedFile)
	}
	return Report{
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: details,
		Advice:  advice,
		Impact:  api.ImpactOutdated,
	}
}

// isSafeToWatch reports whether the file could overwrite the whole table without a loss, as it would with the setting watch_file.
func (f *TrackedFile) isSafeToWatch() bool {
	mergeEqualsFile := f.merge.Entries.Digest() == f.edit.File.Digest() // The table has no changes of its own.
	return mergeEqualsFile && !f.HasOldDifference()
}

// reportUnreadable describes an original file that has a new size or modification time, and whose entries are unknown. They may well
// equal those of the table.
func (f *TrackedFile) reportUnreadable(repair string) Report {
	report := Report{
		Summary: fmt.Sprintf("the adopted file %s was rewritten, and the agent cannot compare it with table %s", f.Path, f.Table),
		Details: "the agent cannot read its entries; if they have changed since the migration, Postfix does not see that",
		Advice: fmt.Sprintf(`to compare it and merge any changes into the table, run "%s" on that relay; if the file is obsolete, rename it`,
			repair),
		Impact: api.ImpactUnknown,
	}
	if f.HasOldDifference() {
		report.Details = "the agent cannot read its entries, but it already differed from its database at the migration"
		report.Advice = adviceOnOldDifference(repair)
	}
	return report
}

// adviceOnOldDifference leaves the choice to the operator. The text may be years old, and a repair would then delete valid entries.
func adviceOnOldDifference(repair string) string {
	return fmt.Sprintf(`if the text is right, run "%s" on that relay, and review the keys; if the table is right, rename the file`, repair)
}

// reportEmptied describes an original file that has lost all its entries. A merge never empties a table, so it advises "postraft delete".
func (f *TrackedFile) reportEmptied(repair string) Report {
	return Report{
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: fmt.Sprintf("it has no entries any more, but the table keeps %d of them", len(f.merge.Spared)),
		Advice:  fmt.Sprintf(`to list their keys and end this warning, run "%s" on that relay; to remove an entry, use postraft delete`, repair),
		Impact:  api.ImpactOutdated,
	}
}
