package adoptedfile

// This file words the warning of "postraft status" about an adopted file: one that a raft table has replaced, such as /etc/postfix/virtual.
// The warning depends on what has happened to the file since:
//
//	unreadable       it has a new size or time, but the agent may not read it
//	emptied          it has lost all its entries
//	replaced         it was deleted and created again, or lacks so many entries that it seems to be another file
//	edited           it has any other change
//	old difference   it already disagreed with its database at the migration, for example after a forgotten postmap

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

// Report returns the warning about an edited file. repair is the command to advise, such as "postraft adopt --apply --repair".
func (f *TrackedFile) Report(repair string) Report {
	isReadable := f.edit.File != nil
	if !isReadable {
		return f.reportUnreadable(repair)
	}
	if f.lacksKeptEntries() && f.edit.LeavesNoEntries(f.Type) {
		return f.reportEmptied(repair)
	}
	rebuildCommand := "postmap"
	if f.Type == dict.TypeAliases {
		rebuildCommand = "newaliases"
	}
	details := fmt.Sprintf("%s, and %s does not update the table (%s)", f.describeEvent(), rebuildCommand, f.merge.Counts())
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

// describeEvent says what has happened to a file that is readable and not emptied.
func (f *TrackedFile) describeEvent() string {
	wasWritten := f.editStamp != f.Stamp // The file has a new size or modification time.
	wasReplaced := f.WasRemoved || (wasWritten && f.lacksKeptEntries())
	switch {
	case wasReplaced:
		return "it was replaced after the migration"
	case !f.HasOldDifference():
		return "it was edited after the migration"
	case wasWritten:
		return "it was edited after the migration, and already differed from its database before"
	default:
		return "it already differed from its database at the migration"
	}
}

// lacksKeptEntries reports whether the table would keep entries that the file has lost. A merge deletes nothing if the file seems to have
// been replaced, and lists the lost keys in Spared.
func (f *TrackedFile) lacksKeptEntries() bool {
	return len(f.merge.Spared) > 0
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
