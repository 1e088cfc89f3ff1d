package adoptedfile

import (
	"fmt"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/localtarget"
)

// A Report tells the operator of an edit that a table lacks. It has no key or value.
type Report struct {
	Summary string
	Details string
	Advice  string
	Impact  api.Impact
}

// Report describes the edit of a file that has IsEdited. repair is the complete "postraft adopt --apply --repair" for its instance.
func (f *TrackedFile) Report(repair string) Report {
	if f.edit.File == nil {
		return f.reportUnreadable(repair)
	}
	if len(f.merge.Spared) > 0 && f.edit.LeavesNoEntries(f.Type) {
		return f.reportEmptied(repair)
	}
	builder := "postmap"
	if f.Type == dict.TypeAliases {
		builder = "newaliases"
	}
	event := "it was edited after the migration"
	switch {
	case f.WasRemoved || len(f.merge.Spared) > 0 && f.editStamp != f.Stamp:
		event = "it was replaced after the migration"
	case f.HasOldDifference() && f.editStamp != f.Stamp:
		event = "it was edited after the migration, and already differed from its database before"
	case f.HasOldDifference():
		event = "it already differed from its database at the migration"
	}
	details := fmt.Sprintf("%s, and %s does not update the table (%s)", event, builder, f.merge.Counts())
	advice := fmt.Sprintf(`to merge only those changes into the table, run "%s" on that relay; to discard them, rename the file`, repair)
	if f.HasOldDifference() {
		advice = adviceOnOldDifference(repair)
	}

	switch {
	case f.Type == dict.TypeAliases && len(f.merge.LocalTargets()) > 0:
		details += "; a new alias " + localtarget.Consequence
		advice = "move such aliases to a file that is not migrated, and add that to alias_maps; then, " + advice
	case f.merge.Entries.Digest() == f.edit.File.Digest() && !f.HasOldDifference():
		// A watched file replaces the whole table. That is safe only if the file is up to date, and nobody else has changed the table.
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

// reportEmptied describes an original file that has lost all its entries. No merge applies that, so the advice names "postraft delete".
func (f *TrackedFile) reportEmptied(repair string) Report {
	return Report{
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: fmt.Sprintf("it has no entries any more, but the table keeps %d of them", len(f.merge.Spared)),
		Advice:  fmt.Sprintf(`to list their keys and end this warning, run "%s" on that relay; to remove an entry, use postraft delete`, repair),
		Impact:  api.ImpactOutdated,
	}
}
