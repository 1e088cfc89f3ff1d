package importer

// This file decides what a run does with each original file that the agent reports as edited. Playbooks run "adopt --apply --yes"
// unattended, on relays whose files may be years old, and a merge changes the table on all relays.
//
// Invariant: without --repair, a run merges only what has changed in the text since its last merge. It leaves out an old difference, which
// is what the text and its database already disagreed on at the migration (see package adoptedfile).
//
// The first row that applies decides:
//
//	the file                                  without --repair            with --repair
//	is unchanged, and needs no attention      end the agent's warning     likewise
//	may be either a copy or an edit           warn                        likewise
//	has lost all its entries                  warn                        list the keys, and end the agent's warning
//	has no old difference                     merge the edit              likewise
//	has an old difference                     merge the rest, and warn    merge both

import (
	"context"
	"fmt"
	"slices"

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
		// --repair covers all files that the agent tracks. Otherwise only those count whose raft tables this instance uses.
		if !p.Options.Repair && !wanted.UsesTable(original.Table) {
			continue
		}
		if !original.IsEdited {
			o.learnTextBase(original)
			continue
		}
		if err := o.examineEditedFile(ctx, p, original); err != nil {
			return err
		}
	}
	return nil
}

// learnTextBase records an unchanged text whose entries the agent has never seen. An earlier release has migrated that text, and the agent
// may not read it.
func (o *OriginalEdits) learnTextBase(original adoptedfile.Original) {
	if original.IndexedAs == "" || original.TextDigest != "" || original.IsRetired || !original.HasBaseStamp() {
		return
	}
	text, err := adoptedfile.ReadEntries(original.AdoptedFile)
	if err != nil {
		return // The agent will report any change of the file, and the error then matters.
	}
	o.baseRecords = append(o.baseRecords, baseRecord{file: original.AdoptedFile, text: text})
}

// examineEditedFile applies the table at the top of this file.
func (o *OriginalEdits) examineEditedFile(ctx context.Context, p *plan.Plan, original adoptedfile.Original) error {
	text, err := adoptedfile.ReadOriginal(ctx, o.postfix, original.AdoptedFile)
	if err != nil {
		o.warnf("the edit of %s cannot be carried over: %v; correct the file, or rename it if it is no longer in use", original.Path, err)
		return nil
	}

	// The agent reports each new stamp of a file that it may not read, so only root can tell whether anything has happened.
	isUnchanged := isUnchangedText(original, text)
	equalsBase := text.Digest().String() == original.Digest
	if equalsBase || isUnchanged && !original.IsPartlyMerged && !original.DatabaseEquals(ctx, o.postfix, text) {
		o.baseRecords = append(o.baseRecords, baseRecord{file: original.AdoptedFile, text: text})
		return nil
	}
	if !isUnchanged && mayBeCopy(original) && !original.DatabaseEquals(ctx, o.postfix, text) {
		o.warnf("%s differs from its database, and may have done so at the migration, so it is not carried over; if the text is right, "+
			"rebuild the database from it and repeat the command; if it is no longer in use, rename it", original.Path)
		return nil
	}

	table, err := fetchTable(ctx, o.agent, original.Table)
	if err != nil {
		return err
	}
	edit := fileEdit{
		Edit:            o.store.EditOf(original, text),
		original:        original.AdoptedFile,
		nextRecord:      mergedRecord(original.AdoptedFile, text),
		hasLocalAliases: original.Type == dict.TypeAliases || p.HasLocalAliasesIn(original.Table),
		isNamed:         p.IsNamedByOnly(original.Table),
	}
	switch {
	case edit.LeavesNoEntries(table.Type):
		o.addEmptiedFile(edit, table, p.Options)
	case p.Options.Repair:
		o.addEdit(edit, table)
		if original.HasOldDifference() {
			o.Descriptions = append(o.Descriptions, "    this includes what the text and its database disagreed on at the migration")
		}
	case isUnchanged:
		o.addChangesSince(text, edit, table)
	case original.HasOldDifference():
		o.addChangesSince(o.store.TextBase(original), edit, table)
	default:
		o.addEdit(edit, table)
	}
	return nil
}

// isUnchangedText reports whether a text is known to have the entries that it had at the migration, or at its last merge.
func isUnchangedText(original adoptedfile.Original, text *packed.Table) bool {
	if original.TextDigest == "" {
		return original.IndexedAs != "" && original.HasBaseStamp()
	}
	return text.Digest().String() == original.TextDigest
}

// mayBeCopy reports whether a text with a new stamp may be a mere copy of one with an old difference. That is possible only if its earlier
// entries are unknown.
func mayBeCopy(original adoptedfile.Original) bool {
	return original.IndexedAs != "" && original.TextDigest == "" && original.HasBaseSize()
}

// addEmptiedFile handles a file that has lost all its entries. A stub looks the same, so the raft table stays as it is.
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

// addChangesSince adds the part of an edit that was made since textBase, and warns of the old difference. textBase is nil if it is unknown.
func (o *OriginalEdits) addChangesSince(textBase *packed.Table, edit fileEdit, table *fsm.Table) {
	const advice = "if the text is right, repeat the command with --repair; if the raft table is right, correct or rename the text"
	path := edit.original.Path
	if textBase == nil || edit.Base == nil {
		o.warnf("%s is not carried over, because it already differed from its database at the migration; %s", path, advice)
		return
	}

	whole := edit.Edit
	text := whole.File
	edit.Edit = whole.Since(textBase)
	oldDifference := adoptedfile.Edit{Base: edit.File, File: text}.ApplyTo(table)
	oldKeys := slices.Concat(oldDifference.Added, oldDifference.Changed, oldDifference.Deleted, oldDifference.Conflicts, oldDifference.Spared)
	if len(oldKeys) > 0 {
		o.warnf("%s already differed from its database at the migration, which is not carried over: %s; %s",
			path, verify.Abridge(oldKeys), advice)
	}
	if len(oldKeys) > 0 && textBase.Digest() == text.Digest() {
		return // The text has no change of its own.
	}
	// The whole text counts as imported if the table has got the old difference by other means, or if a repair could not apply any of it.
	if nextBase := whole.BaseAfter(edit.Edit); len(oldKeys) > 0 && nextBase.Digest() != text.Digest() {
		edit.nextRecord = baseRecord{file: edit.original, base: nextBase, text: text, isPartlyMerged: true}
	}
	o.addEdit(edit, table)
}

func (o *OriginalEdits) warnf(format string, args ...any) {
	o.Warnings = append(o.Warnings, fmt.Sprintf(format, args...))
}
