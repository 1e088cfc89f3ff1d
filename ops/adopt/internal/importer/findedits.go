package importer

// After a migration, people may still edit an "original": a file, such as /etc/postfix/virtual, that a raft table has replaced. This file
// decides whether "adopt" merges the edit into the raft table, warns about it, or only records the new state of the file.
//
// Not every difference is an edit. After a forgotten postmap, the text (virtual) already disagreed with the database (virtual.db) that the
// migration imported. Either side of this "old difference" may be right.
//
// Invariant: a run without --repair may be unattended, so it merges only what has changed in the text. There are two exceptions: --watch
// publishes an old difference that only adds keys, and an edit that cannot be told from the old difference is merged together with it.
//
// The agent remembers two earlier versions of each original:
//
//	base            the entries that count as imported (Original.Digest)
//	previous text   the text at the migration or at its last merge (Original.TextDigest, Store.TextBase); version 1.11 did not save it

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/internal/migration"
	"postraft/ops/internal/migration/adoptedfile"
)

// findFileEdits examines the table files that the agent tracks.
func (o *OriginalEdits) findFileEdits(ctx context.Context, p *plan.Plan, wanted *migration.Record) error {
	originals, err := o.store.Originals()
	if err != nil {
		o.warnf("the original files were not checked for edits: %v", err)
	}
	for _, original := range originals {
		// The agent also tracks the files of other Postfix instances, which only --repair covers.
		isInScope := p.Options.Repair || wanted.UsesTable(original.Table)
		if !isInScope {
			continue
		}
		if !original.IsEdited {
			o.recordUnknownText(original)
			continue
		}
		if err := o.examineEditedFile(ctx, p, original); err != nil {
			return err
		}
	}
	return nil
}

// recordUnknownText plans to save an unedited text as the previous text, if none is known. The agent cannot do so for a file that only root
// may read. A retired file, which Postfix reads directly again, is skipped.
func (o *OriginalEdits) recordUnknownText(original adoptedfile.Original) {
	isUnchangedOnDisk := original.HasBaseStamp() // It compares the size and the modification time.
	if !lacksPreviousText(original) || original.IsRetired || !isUnchangedOnDisk {
		return
	}
	text, err := adoptedfile.ReadEntries(original.AdoptedFile)
	if err != nil {
		return // The agent will report any change of the file, and the error then matters.
	}
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: original.AdoptedFile, text: text})
}

// examineEditedFile reads a file that the agent reports as edited, and plans a record, a warning or a merge.
func (o *OriginalEdits) examineEditedFile(ctx context.Context, p *plan.Plan, original adoptedfile.Original) error {
	text, err := adoptedfile.ReadOriginal(ctx, o.postfix, original.AdoptedFile)
	if err != nil {
		o.warnf("the edit of %s cannot be carried over: %v; correct the file, or rename it if it is no longer in use", original.Path, err)
		return nil
	}

	if o.isFalseAlarm(ctx, original, text) {
		o.pendingRecords = append(o.pendingRecords, fileRecord{file: original.AdoptedFile, text: text})
		return nil
	}
	if o.mayBeOnlyTouched(ctx, original, text) {
		o.warnf("%s differs from its database, and may have done so at the migration, so it is not carried over; if the text is right, "+
			"rebuild the database from it and repeat the command; if it is no longer in use, rename it", original.Path)
		return nil
	}
	return o.planMerge(ctx, p, original, text)
}

// planMerge plans to merge as much of a text as the invariant allows.
func (o *OriginalEdits) planMerge(ctx context.Context, p *plan.Plan, original adoptedfile.Original, text *packed.Table) error {
	table, err := fetchTable(ctx, o.agent, original.Table)
	if err != nil {
		return err
	}
	edit := fileEdit{
		Edit:            o.store.EditOf(original, text),
		original:        original.AdoptedFile,
		nextRecord:      fullyMergedRecord(original.AdoptedFile, text),
		hasLocalAliases: original.Type == dict.TypeAliases || p.HasLocalAliasesIn(original.Table),
		allowsCommands:  p.IsNamedByOnly(original.Table),
		isToBeWatched:   isNewlyWatchedTables(p, original.Table),
	}
	switch {
	case edit.LeavesNoEntries(table.Type):
		o.addEmptiedFile(edit, table, p.Options)
	case p.Options.Repair:
		o.addEdit(edit, table)
		if original.HasOldDifference() {
			o.Descriptions = append(o.Descriptions, "    this includes what the text and its database disagreed on at the migration")
		}
	case equalsPreviousText(original, text):
		o.addChangesSince(text, edit, table)
	case original.HasOldDifference():
		o.addEditBesideOldDifference(original, edit, table)
	default:
		o.addEdit(edit, table)
	}
	return nil
}

// addEditBesideOldDifference plans to merge the edit of a text that has an old difference.
func (o *OriginalEdits) addEditBesideOldDifference(original adoptedfile.Original, edit fileEdit, table *fsm.Table) {
	previousText := o.store.TextBase(original)
	if previousText == nil {
		previousText = edit.RecoverTextBase(original.TextDigest)
	}
	if previousText == nil {
		// Dropping the edit would keep mail going to a former recipient. The whole text takes effect, as it would after postmap.
		o.warnf("the edit of %s cannot be told from what the text and its database disagreed on at the migration, so both are carried "+
			"over; review the keys", original.Path)
		o.addEdit(edit, table)
		return
	}
	o.addChangesSince(previousText, edit, table)
}

// isFalseAlarm reports whether a file needs neither a merge nor a warning. The agent reports even a touch(1) of a file that it may not read.
func (o *OriginalEdits) isFalseAlarm(ctx context.Context, original adoptedfile.Original, text *packed.Table) bool {
	equalsBase := text.Digest().String() == original.Digest
	if equalsBase {
		return true
	}
	if !equalsPreviousText(original, text) {
		return false
	}

	// The text is unchanged, so only the old difference remains. The operator is warned only if somebody still maintains the text: an
	// earlier edit was merged, or postmap has been run.
	isTextInUse := original.IsPartlyMerged || original.DatabaseEquals(ctx, o.postfix, text)
	return !isTextInUse
}

// mayBeOnlyTouched reports whether touch(1) could explain the apparent edit: the file has a new time but the same size, and still differs
// from its database. Without the previous text, adopt cannot tell an edit of the same size from an old difference.
func (o *OriginalEdits) mayBeOnlyTouched(ctx context.Context, original adoptedfile.Original, text *packed.Table) bool {
	if !lacksPreviousText(original) {
		return false
	}
	hasOnlyNewTime := original.HasBaseSize() && !original.HasBaseStamp()
	return hasOnlyNewTime && !original.DatabaseEquals(ctx, o.postfix, text)
}

// lacksPreviousText reports whether a file may have an old difference, but its previous text is unknown.
func lacksPreviousText(original adoptedfile.Original) bool {
	hasDatabase := original.IndexedAs != "" // An example is hash:/etc/postfix/virtual.
	return hasDatabase && original.TextDigest == ""
}

// equalsPreviousText reports whether a text is known to be unchanged since the migration, or since its last merge.
func equalsPreviousText(original adoptedfile.Original, text *packed.Table) bool {
	if lacksPreviousText(original) {
		return original.HasBaseStamp() // Only the size and the modification time can be compared.
	}
	return text.Digest().String() == original.TextDigest
}

// addEmptiedFile handles a file that has lost all its entries. It may be a placeholder, such as a mere comment, so nothing is deleted.
func (o *OriginalEdits) addEmptiedFile(edit fileEdit, table *fsm.Table, options plan.Options) {
	warning := edit.original.Path + " has no entries, which is not carried over"
	if kept := edit.ApplyTo(table).Spared; len(kept) > 0 {
		warning += ", so the raft table keeps " + verify.Abridge(kept)
	}
	warning += fmt.Sprintf("; to remove an entry, use postraft delete %s KEY", edit.original.Table)
	if !options.Repair {
		o.warnf("%s; to end this warning, repeat the command with --repair, or rename the file", warning)
		return
	}
	o.warnf("%s", warning)
	o.emptiedFiles = append(o.emptiedFiles, edit.original)
}

func (o *OriginalEdits) warnf(format string, args ...any) {
	o.Warnings = append(o.Warnings, fmt.Sprintf(format, args...))
}
