package tables

// A safety check refuses an import that deletes too much of a table, such as more than half of its entries. An apply is subject to the
// same check. This file counts for it, and corrects the two cases in which the figures of a plain import would be wrong.

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/tables/changeset"
)

// limitsOfApply returns the figures that the safety check compares: limits.removed is the number of deleted entries, and limits.entries
// the total of which they are a share.
func limitsOfApply(file *ImportTable, merge fileMerge, counts changeset.Counts) *importLimits {
	limits := newImportLimits(file.Options, merge.oldTable, merge.newTable.Permanent(), counts)

	// Deleting a line with an expiry date counts as a removal. An import's total has only permanent entries, so it lacks those lines.
	limits.entries += countDeletedDatedRows(merge)

	// A failed script leaves an empty file. That counts as deleting everything, even if the merge keeps some entries that people have put.
	if limits.removed > 0 && isEmptyFile(file, merge.newBase) {
		limits.entries = limits.removed
		limits.isEmptyImport = true
	}
	return limits
}

// countDeletedDatedRows returns how many of the previous file's lines with an expiry date the table loses.
func countDeletedDatedRows(merge fileMerge) int {
	return merge.oldBase.countDatedRows(merge.oldTable) - merge.oldBase.countDatedRows(merge.newTable)
}

// isEmptyFile reports whether a file has neither permanent entries nor lines with an expiry date. parsed is the content of the same file.
func isEmptyFile(file *ImportTable, parsed appliedFile) bool {
	return file.countEntries() == 0 && len(parsed.dated) == 0
}

// countEntries returns the number of permanent entries in the file. The comments and empty lines of a pattern table do not count.
func (op *ImportTable) countEntries() int {
	if dict.IsPattern(op.Options.Type) {
		return pattern.Count(op.loaded.All())
	}
	return op.loaded.Len()
}
