package tables

// "postraft apply" deploys a directory with one file for each table. This file plans the change of one table:
//
//  1. Merge the file with the changes that others have made in the table since the last apply (applymerge.go).
//  2. Add the merged table to the plan, and the file as the base for the next merge (applynextbase.go).
//  3. Report the changes of others: those that the apply keeps, and those that it would overwrite (drift.go).
//
// Nothing is refused here for overwriting a change or for deleting too much. The guards decide that once all files are planned.

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// planFile adds the change of one table to the plan, and describes it in the plan's result.
func (op *ApplyDirectory) planFile(p *Plan, file *ImportTable) error {
	current := p.Peek(file.Table) // nil if the apply creates the table
	if current != nil && current.Type != file.Options.Type {
		return fmt.Errorf("%w: %s is of type %s, but the name of its file means %s; change the ending of the file, or drop the table first",
			fsm.ErrExists, file.Table, current.Type, file.Options.Type)
	}
	merge, err := op.mergeFile(p, file)
	if err != nil {
		return err
	}

	change, counts, err := p.addContent(merge.result)
	if err != nil {
		return err
	}
	if err := p.planNextBase(change, merge); err != nil {
		return err
	}
	isModified := change.payload.HasWork()
	p.result.Applied.Tables = append(p.result.Applied.Tables, AppliedTable{
		Table:     file.Table,
		Created:   current == nil,
		Modified:  isModified,
		Added:     counts.Added,
		Changed:   counts.Changed,
		Removed:   counts.Removed,
		Unchanged: p.result.Import.Unchanged,
		Skipped:   op.isWatched(file.Table) && !isModified,
	})

	if err := op.reportSurvivingChanges(p, change, merge); err != nil {
		return err
	}
	if !isModified {
		p.removeChange(change)
		return nil
	}
	change.limits = removalFigures(file, merge, counts)
	return p.findDrift(change, merge.oldBase, &p.result.Applied.Drift)
}

// reportSurvivingChanges lists where the table will still differ from its file: temporary values that hide a deployed one, and the
// permanent changes of others.
func (op *ApplyDirectory) reportSurvivingChanges(p *Plan, change *TableChange, merge fileMerge) error {
	if p.Peek(change.Name) != nil {
		p.reportHidden(change, merge.oldBase, merge.newBase.dated)
	}
	if op.isWatched(change.Name) {
		return nil // A watched file on some relay fills this table, so differences are expected.
	}
	return p.reportKept(change.Name, merge.result.after, merge.newBase.table)
}

// removeChange takes a change that writes nothing out of the plan.
func (p *Plan) removeChange(change *TableChange) {
	p.Tables = slices.DeleteFunc(p.Tables, func(planned *TableChange) bool { return planned == change })
}

// removalFigures returns the numbers for the safety checks, such as max-removal, which refuse an apply that deletes too much of a table.
func removalFigures(file *ImportTable, merge fileMerge, counts changeset.Counts) *importLimits {
	before := merge.result.before
	after := merge.result.after
	limits := newImportLimits(file.Options, before, after.Permanent(), counts)

	// Deleting a line with an expiry date counts as a removal. The total has only permanent entries so far, so those lines are added to it.
	deletedDatedRows := merge.oldBase.countDatedRows(before) - merge.oldBase.countDatedRows(after)
	limits.entries += deletedDatedRows

	// A failed script leaves an empty file. That counts as deleting everything, even if some entries of others survive the merge.
	isEmptyFile := file.countEntries() == 0 && len(merge.newBase.dated) == 0
	if isEmptyFile && limits.removed > 0 {
		limits.entries = limits.removed
		limits.isEmptyImport = true
	}
	return limits
}

// countEntries returns the number of permanent entries in the file. The comments and empty lines of a pattern table do not count.
func (op *ImportTable) countEntries() int {
	if dict.IsPattern(op.Options.Type) {
		return pattern.Count(op.loaded.All())
	}
	return op.loaded.Len()
}
