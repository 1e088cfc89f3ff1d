package tables

// This file plans the apply of one file. The steps are:
//
//  1. Compute what an import of the file would leave, and find the base, which is the file of the last apply (applybase.go).
//  2. Add the changes that others have made since that base, unless the apply is to revert them (applymerge.go).
//  3. Add the result to the plan, and store the file as the next base.
//  4. Report the changes of others: those that the result keeps, and those that it overwrites (drift.go).
//
// Invariant: the base is always the file, and never the merged table. So a change of others stays theirs, and each run keeps it again.

import (
	"fmt"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// A fileMerge is the result of the first two steps.
type fileMerge struct {
	base    applyBase      // empty for a new table
	next    fsm.Deployment // describes the file; it lacks the resulting table and the undos
	content content        // what the table is to hold
}

func (op *ApplyDirectory) planFile(p *Plan, file *ImportTable) error {
	before := p.Peek(file.Table)
	if before != nil && before.Type != file.Options.Type {
		return fmt.Errorf("%w: %s is of type %s, but the name of its file means %s; change the ending of the file, or drop the table first",
			fsm.ErrExists, file.Table, before.Type, file.Options.Type)
	}
	merge, err := op.mergeFile(p, file)
	if err != nil {
		return err
	}
	table, changed, err := p.addContent(merge.content)
	if err != nil {
		return err
	}
	isModified := table.payload.HasWork()
	isWatched := op.isWatched(file.Table)
	p.result.Applied.Tables = append(p.result.Applied.Tables, AppliedTable{
		Table:     file.Table,
		Created:   before == nil,
		Modified:  isModified,
		Added:     changed.Added,
		Changed:   changed.Changed,
		Removed:   changed.Removed,
		Unchanged: p.result.Import.Unchanged,
		Skipped:   isWatched && !isModified,
		version:   changeset.VersionOf(before),
	})
	if err := p.storeBase(table, merge); err != nil {
		return err
	}

	if before != nil {
		p.findHidden(table, merge.base, merge.next.Dated)
	}
	// The changes of a watched file are not worth naming, because that file owns the table.
	if !isWatched {
		if err := p.findKept(file.Table, merge.content.after, merge.next.File); err != nil {
			return err
		}
	}
	if !isModified {
		p.Tables = p.Tables[:len(p.Tables)-1]
		return nil
	}
	table.limits = merge.limits(file, changed)
	return p.findDrift(table, merge.base, &p.result.Applied.Drift)
}

// mergeFile computes what a file makes of its table. If the base is unknown, that is the content of the file.
func (op *ApplyDirectory) mergeFile(p *Plan, file *ImportTable) (fileMerge, error) {
	before := p.Peek(file.Table)
	wanted, err := file.contentFor(before, p.now, p.memory)
	if err != nil {
		return fileMerge{}, err
	}
	wanted.isAbsolute = false // It must not replace what somebody else writes meanwhile.
	next := fsm.Deployment{
		Stamp:      p.state.Index,
		FileDigest: file.fileDigest(),
		File:       wanted.after,
		Dated:      file.datedRows(wanted.after, p.now),
	}
	if before == nil {
		return fileMerge{base: applyBase{table: emptyLike(wanted.after)}, next: next, content: wanted}, nil
	}

	base := op.baseOf(p, file)
	if base.table == nil && before.Base().FileDigest() == next.FileDigest {
		base = applyBase{table: next.File, dated: next.Dated} // The file is unchanged, so it is its own base.
	}
	wanted.after = base.withoutDeletedRows(wanted.after, next.Dated)
	next.File = wanted.after
	if base.table == nil || p.revertsOthers {
		return fileMerge{base: base, next: next, content: wanted}, nil
	}

	wanted.after = withOmittedNotes(wanted.after, base.table)
	if !file.hasNotes() {
		next.File = wanted.after // Otherwise each later run would name those notes as changes of others.
	}
	merged, err := p.keepChangesOfOthers(wanted, base)
	if err != nil {
		return fileMerge{}, err
	}
	return fileMerge{base: base, next: next, content: merged}, nil
}

// storeBase adds the next base of a table to the plan. Even a table that needs no change gets one if its file has adopted changes of others.
func (p *Plan) storeBase(table *TableChange, merge fileMerge) error {
	before := p.Peek(table.Name)
	isModified := table.payload.HasWork()
	next := merge.next
	next.Table = before
	if isModified {
		next.Table = merge.content.after
	}
	if merge.base.table != nil {
		next.Undos = append(undosBefore(before, next.Stamp), newBaseUndo(next, merge.base, before))
	}
	base, err := fsm.NewBase(next)
	if err != nil {
		return err
	}

	// A base that is too large would only become unknown again, so an unchanged file does not send it at each run.
	previous := before.Base()
	isSameFile := previous.FileDigest() == next.FileDigest
	staysUnknown := !previous.IsKnown() && base.ExceedsLimit()
	if isModified || !isSameFile || !base.Equal(previous) && !staysUnknown {
		p.bases[table.Name] = base
	}
	return nil
}

// limits returns the figures that the safety limits check.
func (m fileMerge) limits(file *ImportTable, changed changeset.Counts) *importLimits {
	before := m.content.before
	after := m.content.after
	limits := newImportLimits(file.Options, before, after.Permanent(), changed)
	// The dated rows that end are among the removed entries, so max-removal must count them among the previous ones too.
	limits.entries += m.base.countDatedRows(before) - m.base.countDatedRows(after)

	// A failed script leaves an empty file. The few entries of others that remain must not let it pass.
	if countEntries(file.Options.Type, file.loaded) == 0 && len(m.next.Dated) == 0 && limits.removed > 0 {
		limits.entries = limits.removed
		limits.bringsNothing = true
	}
	return limits
}

// countEntries returns the number of entries, or for a pattern table that of its rules.
func countEntries(typ string, entries *packed.Table) int {
	if dict.IsPattern(typ) {
		return pattern.Count(entries.All())
	}
	return entries.Len()
}
