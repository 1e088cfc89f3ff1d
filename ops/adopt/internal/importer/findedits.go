package importer

// After a migration, people may still edit an original: a file, such as /etc/postfix/virtual, that a raft table has replaced. This file reads
// the originals that may have changed, passes each to adoptedfile.Decide, and turns the decisions into a plan and its warnings.
//
// adopt runs as root, so it can read the files that the agent cannot, such as those with passwords.

import (
	"context"
	"fmt"
	"slices"

	"postraft/dict"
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

	// The agent replaces the saved versions when it settles a key, so all are loaded before anything slow happens.
	var suspects []adoptedfile.Original
	savedByTable := map[string]adoptedfile.Saved{}
	for _, original := range originals {
		// The agent also tracks the files of other Postfix instances, which only --repair covers.
		isInScope := p.Options.Repair || wanted.UsesTable(original.Table)
		switch {
		case !isInScope || original.IsRetired:
			continue
		case original.IsEdited || isHiddenFromAgent(p, original):
			suspects = append(suspects, original)
			savedByTable[original.Table] = o.store.Saved(original)
		default:
			o.recordUnknownText(original)
		}
	}
	for _, original := range suspects {
		if err := o.examineFile(ctx, p, original, savedByTable[original.Table]); err != nil {
			return err
		}
	}
	return nil
}

// isHiddenFromAgent reports whether a file is in a directory that the agent may not search, so that only adopt can notice an edit.
func isHiddenFromAgent(p *plan.Plan, original adoptedfile.Original) bool {
	if original.Stat != (adoptedfile.Stat{}) {
		return false
	}
	_, err := adoptedfile.StatOf(original.Path)
	return err == nil && p.Observed.Agent.HasTable(original.Table) && !p.IsWatchedHere(original.Table)
}

// examineFile plans the merge of one file, and warns of what that leaves out.
func (o *OriginalEdits) examineFile(ctx context.Context, p *plan.Plan, original adoptedfile.Original, saved adoptedfile.Saved) error {
	text, err := adoptedfile.ReadOriginal(ctx, o.postfix, original.AdoptedFile)
	if err != nil {
		o.warnf("the edit of %s cannot be carried over: %v; correct the file, or rename it if it is no longer in use", original.Path, err)
		return nil
	}
	original.WasRebuilt = original.DatabaseEquals(ctx, o.postfix, text) // The agent may only have guessed.
	if isUnknownButUntouched(original) {
		original.TextDigest = text.Digest().String()
	} else if mayBeOnlyTouched(original, text) {
		o.warnf("%s differs from its database, and may have done so at the migration, so it is not carried over; if the text is right, "+
			"rebuild the database from it and repeat the command; if it is no longer in use, rename it", original.Path)
		return nil
	}
	table, err := fetchTable(ctx, o.agent, original.Table)
	if err != nil {
		return err
	}

	edit := fileEdit{
		original:        original.AdoptedFile,
		facts:           original.Facts(saved, text),
		hasLocalAliases: original.Type == dict.TypeAliases || p.HasLocalAliasesIn(original.Table),
		allowsCommands:  p.IsNamedByOnly(original.Table),
	}
	edit.facts.Table = table.Permanent()
	edit.facts.TableType = table.Type
	// With --watch, the operator asks to publish the text. No mail can be lost by an old difference that only adds entries.
	edit.facts.IsRepair = p.Options.Repair || (isNewlyWatchedTables(p, original.Table) && oldDifferencesOnlyAdd(edit.facts))
	o.planMerge(edit)
	return nil
}

// planMerge adds the decision on one file to the plan. A key that is left out gets a warning and no line of the plan, because a playbook
// would otherwise report a change at every run.
func (o *OriginalEdits) planMerge(edit fileEdit) {
	file := edit.original
	decision := adoptedfile.Decide(edit.facts)
	if decision.IsEmptied {
		o.planEmptiedFile(edit, decision.Skipped)
		return
	}

	if len(decision.Skipped) > 0 {
		o.warnf("%s seems to have been replaced or to be outdated, so it can only add entries, and these are NOT deleted or changed: %s; "+
			"to do that, use postraft delete or put", file.Path, verify.Abridge(decision.Skipped))
	}
	if len(decision.Conflicts) > 0 {
		advice := "if the text is right, use postraft put or delete"
		if decision.Next.IsPartlyMerged {
			advice += "; if the raft table is right, correct the text, or repeat the command with --repair"
		}
		o.warnf("%s is in conflict with the raft table %s, which has a change of its own, so these keys are NOT carried over: %s; %s",
			file.Path, file.Table, verify.Abridge(decision.Conflicts), advice)
	}
	if len(decision.OldDifferences) > 0 && !edit.facts.IsRepair {
		o.warnf("%s %s, which is not carried over: %s; if the text is right, repeat the command with --repair; if the raft table is right, "+
			"correct or rename the text", file.Path, adoptedfile.OldDifferenceCause, verify.Abridge(decision.OldDifferences))
	}

	if decision.Entries.Digest() != edit.facts.Table.Digest() {
		o.addEdit(edit)
		return
	}
	hasOpenKeys := !edit.facts.IsRepair && len(decision.OldDifferences)+len(decision.Conflicts) > 0
	if hasOpenKeys && !decision.Next.IsPartlyMerged {
		return // Nobody has edited the text, so the agent warns because of postmap. A record would end that warning.
	}
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: file, saved: decision.Next})
}

// planEmptiedFile warns of a file that has lost all its entries. A repair tells the agent that the operator has seen the warning.
func (o *OriginalEdits) planEmptiedFile(edit fileEdit, keptKeys []string) {
	file := edit.original
	warning := file.Path + " has no entries, which is not carried over"
	if len(keptKeys) > 0 {
		warning += ", so the raft table keeps " + verify.Abridge(keptKeys)
	}
	warning += fmt.Sprintf("; to remove an entry, use postraft delete %s KEY", file.Table)
	if !edit.facts.IsRepair {
		o.warnf("%s; to end this warning, repeat the command with --repair, or rename the file", warning)
		return
	}
	o.warnf("%s", warning)
	file.IsEmptied = true
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: file})
}

// oldDifferencesOnlyAdd reports whether a text has old differences, and the table lacks all of their keys.
func oldDifferencesOnlyAdd(facts adoptedfile.Facts) bool {
	oldDifferences := adoptedfile.Decide(facts).OldDifferences
	return len(oldDifferences) > 0 && !slices.ContainsFunc(oldDifferences, func(key string) bool {
		_, isInTable := facts.Table.Get([]byte(key))
		return isInTable
	})
}

// isSeenUnknown reports whether a text may have an old difference, of which nothing is known. Version 1.11 has left that state for a file
// that the agent may not read.
func isSeenUnknown(original adoptedfile.Original) bool {
	hasDatabase := original.IndexedAs != ""
	return hasDatabase && original.TextDigest == ""
}

// isUnknownButUntouched reports whether the seen version is unknown, but the file still has it.
func isUnknownButUntouched(original adoptedfile.Original) bool {
	current, err := adoptedfile.StatOf(original.Path)
	return isSeenUnknown(original) && err == nil && current == original.Stat
}

// recordUnknownText plans to save an untouched text as the seen version, if that is unknown.
func (o *OriginalEdits) recordUnknownText(original adoptedfile.Original) {
	if !isUnknownButUntouched(original) {
		return
	}
	text, err := adoptedfile.ReadEntries(original.AdoptedFile)
	if err != nil {
		return // The agent will report any change of the file, and the error then matters.
	}
	o.pendingRecords = append(o.pendingRecords, fileRecord{file: original.AdoptedFile, saved: adoptedfile.Saved{Seen: text}})
}

// mayBeOnlyTouched reports whether an apparent edit could be an old difference in a file that was only touched. Without the seen version,
// nothing but another size or a run of postmap rules that out.
func mayBeOnlyTouched(original adoptedfile.Original, text *packed.Table) bool {
	if !isSeenUnknown(original) || original.WasRebuilt || text.Digest().String() == original.Digest {
		return false
	}
	current, _ := adoptedfile.StatOf(original.Path) // The file has just been read.
	return current.Size == original.Size || original.Stat == adoptedfile.Stat{}
}

func (o *OriginalEdits) warnf(format string, args ...any) {
	o.Warnings = append(o.Warnings, fmt.Sprintf(format, args...))
}
