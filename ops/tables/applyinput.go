package tables

// An apply merges three versions of a table: the file of the previous apply, which is called the base, the current table, and the new
// file. This file prepares those versions for the merge, and converts the merged table into what the plan writes.
//
// Both conversions start from a plain import of the new file. An import already knows how lines become entries, with their notes and
// expiry dates, so an apply only has to replace its result.

import (
	"postraft/dict"
	"postraft/fsm"
)

// A mergeInput has everything that the merge of one file depends on.
type mergeInput struct {
	base    appliedFile // the file of the previous apply; it may be unknown
	current *fsm.Table  // nil if the apply creates the table
	file    appliedFile // the new file

	fileHasNotes bool // the new file has a comment above at least one permanent entry
	isForced     bool // the operator wants the table to equal the file, and has given --force

	plainImport content // what "postraft table import" would write for the new file
}

// needsMerge reports whether the apply has to keep the direct changes of the table. Without a base, it cannot tell which those are.
func (in mergeInput) needsMerge() bool {
	return in.current != nil && in.base.isKnown() && !in.isForced
}

// readMergeInput collects the versions of the table that a file is for. current is nil if that table does not exist.
func (op *ApplyDirectory) readMergeInput(p *Plan, file *ImportTable, current *fsm.Table) (mergeInput, error) {
	plainImport, err := file.contentFor(current, p.now, p.memory)
	if err != nil {
		return mergeInput{}, err
	}
	newFile := appliedFile{table: plainImport.after, dated: file.datedRows(plainImport.after, p.now)}

	base := appliedFile{table: emptyLike(newFile.table)}
	if current != nil {
		base = op.baseOf(p, file)
		if !base.isKnown() && current.Base().FileDigest() == file.fileDigest() {
			base = newFile // Only the digest of the base is left, and it proves that the file is unchanged.
		}
		// An import keeps all temporary values. But if somebody deletes a line with an expiry date, its value must end.
		newFile.table = base.withoutDeletedRows(newFile.table, newFile.dated)
	}
	return mergeInput{
		base:         base,
		current:      current,
		file:         newFile,
		fileHasNotes: file.hasNotes(),
		isForced:     p.revertsOthers,
		plainImport:  plainImport,
	}, nil
}

// contentToWrite returns the plain import of a file, with newTable as its result.
func contentToWrite(in mergeInput, newTable *fsm.Table) content {
	wanted := in.plainImport
	wanted.after = newTable

	// Unlike an import, an apply must not overwrite what somebody writes between its plan and its commit.
	wanted.mayWriteBlindly = false

	// The commit of a pattern table first imports its whole text. It then writes what a text cannot hold, such as notes and bans.
	if in.needsMerge() && newTable.Type != dict.TypeHash {
		afterTextImport := in.current.Reimported(newTable.Table)
		wanted.items = fsm.DiffMetadata(afterTextImport, newTable)
	}
	return wanted
}
