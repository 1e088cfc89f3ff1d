package importer

// After a migration, people may still edit an original. This file reads the originals that may have changed, passes each to
// adoptedfile.Decide, and turns the decision into the plan:
//
//	the decision has        the plan gets          the next versions are saved
//	entries to merge        a line for the merge   after the merge
//	keys that it skips      a warning              at once, if there is nothing to merge
//	conflicts, in a repair  a line and warnings    once the operator has agreed
//	a text without entries  a warning              never
//
// The agent merges most edits by itself, so these are the ones that it has left, or has not reached yet. A table that another relay imports
// from a watched file belongs to that file, which would revert a merge within seconds. So not even a repair merges its edits.
//
// A skipped key gets no line, because a playbook would then report a change at every run. adopt runs as root, so it can also read the files
// that the agent cannot; hiddenfile.go and unknownversion.go have what is special about those.

import (
	"context"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/host/fsutil"
)

// findFileEdits examines the table files that the agent tracks.
func (o *OriginalEdits) findFileEdits(ctx context.Context, p *plan.Plan, wanted *migration.Record) error {
	originals, err := o.store.Originals()
	if err != nil {
		o.warnf("the original files were not checked for edits: %v", err)
	}

	// The agent replaces the saved versions when a key needs no merge any more, so all are loaded before anything slow happens.
	var suspects []adoptedfile.Original
	savedByTable := map[string]adoptedfile.MergeState{}
	for _, original := range originals {
		// The agent also tracks the files of other Postfix instances, which only --repair covers.
		isInScope := p.Options.Repair || wanted.UsesTable(original.Table)
		switch {
		case !isInScope || original.IsRetired:
			continue
		case original.IsEdited || isHiddenFromAgent(p, original):
			suspects = append(suspects, original)
			savedByTable[original.Table] = o.store.MergeState(original)
		default:
			o.saveUntouchedText(original)
		}
	}
	for _, original := range suspects {
		if err := o.examineFile(ctx, p, original, savedByTable[original.Table]); err != nil {
			return err
		}
	}
	return nil
}

// isHiddenFromAgent reports whether a file is in a directory that the agent may not search, and is still the unwatched original of a table.
func isHiddenFromAgent(p *plan.Plan, original adoptedfile.Original) bool {
	if original.Stat != (fsutil.Stat{}) {
		return false // The agent can examine the file itself.
	}
	_, err := fsutil.StatOf(original.Path)
	return err == nil && p.Observed.Agent.HasTable(original.Table) && !p.IsWatchedHere(original.Table)
}

// examineFile plans the merge of one file, and warns of what that leaves out.
func (o *OriginalEdits) examineFile(ctx context.Context, p *plan.Plan, original adoptedfile.Original, saved adoptedfile.MergeState) error {
	text, err := adoptedfile.ReadOriginal(ctx, o.postfix, original.AdoptedFile)
	if err != nil {
		o.warnf("the edit of %s cannot be carried over: %v; correct the file, or rename it if it is no longer in use", original.Path, err)
		return nil
	}
	original.WasRebuilt = original.DatabaseEquals(ctx, o.postfix, text) // The agent can only guess that for a file that it cannot read.
	if isUnknownButUntouched(original) {
		original.TextDigest = text.Digest().String()
	} else if mayBeOnlyTouched(original, text) {
		o.warnf("%s differs from its database, and may have done so at the migration, so it is not carried over; if the text is right, "+
			"rebuild the database from it and repeat the command; if it is no longer in use, rename it", original.Path)
		return nil
	}
	if isHiddenFromAgent(p, original) && saved.Base != nil && saved.PreviousFile != nil {
		applied, err := editsAlreadyApplied(ctx, o.agent, original.Table, editedFile{path: original.Path, before: saved.PreviousFile, after: text})
		if err != nil {
			return err
		}
		saved = saved.WithKeysMerged(text, applied)
	}
	table, err := fetchTable(ctx, o.agent, original.Table)
	if err != nil {
		return err
	}

	edit := fileEdit{
		original:        original.AdoptedFile,
		facts:           original.MergeInput(saved, text),
		hasLocalAliases: original.Type == dict.TypeAliases || p.HasLocalAliasesIn(original.Table),
		allowsCommands:  p.IsNamedByOnly(original.Table),
		isHidden:        isHiddenFromAgent(p, original),
		isDeployed:      table.Base() != nil,
		otherWatchers:   p.DescribeOtherWatchers(original.Table),
	}
	edit.facts.Table = table.Permanent()
	edit.facts.TableType = table.Type
	// With --watch, the operator asks to publish the text. No mail can be lost by a dormant edit that only adds entries.
	isPublished := p.IsNewlyWatched(original.Table)
	edit.facts.IsRepair = p.Options.Repair || (isPublished && dormantEditsOnlyAdd(edit.facts))
	edit.awaitsPostmap = original.IndexedAs != "" && !original.WasRebuilt && !isPublished
	o.planMerge(ctx, p, edit)
	return nil
}

func (o *OriginalEdits) planMerge(ctx context.Context, p *plan.Plan, edit fileEdit) {
	file := edit.original
	decision := adoptedfile.Decide(edit.facts)
	if decision.IsEmptied {
		o.planEmptiedFile(edit, decision.Skipped)
		return
	}

	if len(decision.Skipped) > 0 {
		o.warnf("%s seems to have been replaced or to be outdated, so it can only add entries, and these are NOT deleted or changed: %s; "+
			"to do that, use postraft delete or put", file.Path, o.listKeys(decision.Skipped))
	}
	if len(decision.Conflicts) > 0 {
		o.warnOfConflicts(ctx, p, edit, decision)
		edit.shownConflicts = decision.Conflicts
	}
	if len(decision.DormantEdits) > 0 && !edit.facts.IsRepair {
		o.warnf("%s %s, and are not carried over: %s; if the text is right, repeat the command with --repair; if the raft table is right, "+
			"correct or rename the text", file.Path, adoptedfile.DormantEditCause, o.listKeys(decision.DormantEdits))
	}

	isWatchedElsewhere := edit.otherWatchers != ""
	if isWatchedElsewhere && !edit.changes().IsEmpty() {
		o.warnf("the edit of %s is NOT merged, because %s (%s); copy the edited lines into the watched file; to discard the edit, rename %[1]s",
			file.Path, edit.otherWatchers, o.summarizeKeys(edit))
		return
	}
	if edit.isDeployed && edit.awaitsPostmap && !edit.facts.IsRepair && !edit.changes().IsEmpty() {
		// A playbook runs adopt before each deployment, when nobody reviews the plan. It must not publish an edit that is unfinished.
		o.warnf("the edit of %s is NOT merged, because nobody has run postmap on it (%s); to merge it, run postmap, or repeat the command "+
			"with --repair; to discard it, rename the file", file.Path, o.summarizeKeys(edit))
		return
	}
	needsImport := edit.changesTable() && !isWatchedElsewhere // A table keeps the comments of its owner.
	discardsValues := edit.facts.IsRepair && len(decision.Conflicts) > 0
	if needsImport || discardsValues {
		o.addEdit(edit)
		return
	}
	hasOpenKeys := !edit.facts.IsRepair && len(decision.DormantEdits)+len(decision.Conflicts) > 0
	if hasOpenKeys && !decision.StateAfterMerge.IsPartlyMerged {
		// Somebody has run postmap on the unchanged text, and the agent warns of that. Saving the versions would end its warning.
		return
	}
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: file, saved: decision.StateAfterMerge})
}

// summarizeKeys returns the keys that an edit adds, changes and deletes, on one line.
func (o *OriginalEdits) summarizeKeys(edit fileEdit) string {
	var keys []string
	for _, line := range o.keyLines(edit.changes()) {
		keys = append(keys, strings.TrimSpace(line))
	}
	return strings.Join(keys, "; ")
}

// planEmptiedFile warns of a file that has lost all its entries. A repair tells the agent that the operator has seen the warning.
func (o *OriginalEdits) planEmptiedFile(edit fileEdit, keptKeys []string) {
	file := edit.original
	warning := file.Path + " has no entries, which is not carried over"
	if len(keptKeys) > 0 {
		warning += ", so the raft table keeps " + o.listKeys(keptKeys)
	}
	warning += fmt.Sprintf("; to remove an entry, use postraft delete %s KEY", file.Table)
	switch {
	case edit.isHidden: // The agent could not tell when the file gets entries again.
		o.warnf("%s; to end this warning, rename the file", warning)
	case !edit.facts.IsRepair:
		o.warnf("%s; to end this warning, repeat the command with --repair, or rename the file", warning)
	default:
		o.warnf("%s", warning)
		file.IsEmptied = true
		o.pendingRecords = append(o.pendingRecords, fileRecord{file: file})
	}
}

// dormantEditsOnlyAdd reports whether a text has dormant edits, and the table lacks all of their keys.
func dormantEditsOnlyAdd(facts adoptedfile.MergeInput) bool {
	withoutRepair := adoptedfile.Decide(facts)
	facts.IsRepair = true
	changes := filemerge.Compare(facts.TableType, withoutRepair.Entries, adoptedfile.Decide(facts).Entries)
	return len(changes.Added) > 0 && len(changes.Added) == len(withoutRepair.DormantEdits)
}

func (o *OriginalEdits) warnf(format string, args ...any) {
	o.Warnings = append(o.Warnings, fmt.Sprintf(format, args...))
}
