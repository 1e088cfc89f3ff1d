package tables

// "postraft apply" deploys a directory with one file for each table. People may also have changed a table directly, and the apply must
// keep their changes. This file plans the apply of one file, in four steps:
//
//  1. Merge: combine the edits of the file with the direct changes, as git merges two branches.
//  2. Write: add the merged table to the plan. Store the file with it, as the base of the next merge.
//  3. Report: list the entries in which the table will still differ from its file.
//  4. Prepare the safety checks: count the deleted entries, and list the direct changes that the file would overwrite.
//
// The safety checks themselves run later, when all files are planned. So nothing is refused here for deleting or overwriting too much.

import (
	"fmt"
	"slices"

	"postraft/fsm"
)

// planFile adds the apply of one file to the plan, and describes it in the plan's result.
func (op *ApplyDirectory) planFile(p *Plan, file *ImportTable) error {
	name := file.Table
	current := p.Peek(name) // nil if the apply creates the table
	if err := checkSameType(file, current); err != nil {
		return err
	}

	// Step 1: merge.
	input, err := op.readMergeInput(p, file, current)
	if err != nil {
		return err
	}
	merge, err := p.mergeFile(input)
	if err != nil {
		return err
	}

	// Step 2: write.
	wanted := contentToWrite(input, merge.newTable)
	change, counts, err := p.addContent(wanted)
	if err != nil {
		return err
	}
	if err := p.planNextBase(change, merge, file.fileDigest()); err != nil {
		return err
	}

	// Step 3: report.
	report := &p.result.Applied
	isModified := change.needsCommit()
	report.Tables = append(report.Tables, AppliedTable{
		Table:     name,
		Created:   current == nil,
		Modified:  isModified,
		Added:     counts.Added,
		Changed:   counts.Changed,
		Removed:   counts.Removed,
		Unchanged: wanted.countUnchanged(counts),
		Skipped:   op.isWatched(name) && !isModified,
	})
	if err := op.reportRemainingDifferences(p, change, merge); err != nil {
		return err
	}
	if !isModified {
		p.removeChange(change) // The table needs neither a write nor the safety checks.
		return nil
	}

	// Step 4: prepare the safety checks.
	change.limits = limitsOfApply(file, merge, counts)
	return p.findDrift(change, merge.oldBase, &report.Drift)
}

// checkSameType returns an error if a file is for another type of table, as clients.cidr is for the hash table clients.
func checkSameType(file *ImportTable, current *fsm.Table) error {
	if current == nil || current.Type == file.Options.Type {
		return nil
	}
	return fmt.Errorf("%w: %s is of type %s, but the name of its file means %s; change the ending of the file, or drop the table first",
		fsm.ErrExists, file.Table, current.Type, file.Options.Type)
}

// reportRemainingDifferences lists the two reasons for which a lookup may not return what the file says. A temporary value, such as a
// holiday forward, can hide the value of the file. Or the merge has kept a direct change.
func (op *ApplyDirectory) reportRemainingDifferences(p *Plan, change *TableChange, merge fileMerge) error {
	if merge.oldTable != nil {
		p.reportHidden(change, merge.oldBase, merge.newBase.dated)
	}
	if op.isWatched(change.Name) {
		return nil // A relay imports this table from a file of its own, so direct changes are normal.
	}
	return p.reportKept(change.Name, merge.newTable, merge.newBase.table)
}

// removeChange takes the change of a table out of the plan. The new base of the table stays in the plan.
func (p *Plan) removeChange(change *TableChange) {
	p.Tables = slices.DeleteFunc(p.Tables, func(planned *TableChange) bool { return planned == change })
}
