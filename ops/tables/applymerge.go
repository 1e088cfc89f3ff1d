package tables

// People may change a table directly, as the help desk does, although "postraft apply" deploys it from a file. The next apply must not
// revert their changes. So it does a three-way merge, as git does. The base of the merge is the file of the previous apply:
//
//	key      base   current table   new file   result
//	info@    ann    bob             ann        bob      Only the table has changed.
//	sales@   ann    ann             eve        eve      Only the file has changed.
//	press@   ann    bob             eve        eve      Both have changed. The file wins, and a later check reports the conflict.
//
// Invariant: the next base is the new file, never the result. So info@ still differs from the base, and each later apply keeps bob.

import (
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// A fileMerge has a table and its base, before and after the apply of one file.
type fileMerge struct {
	oldTable *fsm.Table // nil if the apply creates the table
	newTable *fsm.Table
	oldBase  appliedFile // the file of the previous apply; it may be unknown
	newBase  appliedFile // the file of this apply
}

// mergeFile computes what a file makes of its table. It does not change the plan.
func (p *Plan) mergeFile(in mergeInput) (fileMerge, error) {
	if !in.needsMerge() {
		// The file simply replaces the table.
		return fileMerge{oldTable: in.current, newTable: in.file.table, oldBase: in.base, newBase: in.file}, nil
	}

	// A file that was exported without its notes must not delete them.
	fileWithNotes := restoreOmittedNotes(in.file.table, in.base.table)
	merged, err := p.mergeTables(in.base, in.current, fileWithNotes)
	if err != nil {
		return fileMerge{}, err
	}
	return fileMerge{oldTable: in.current, newTable: merged, oldBase: in.base, newBase: nextBase(in, fileWithNotes)}, nil
}

// nextBase returns the new file as the next apply should see it. A file without any notes gets the restored ones, because each later
// apply would otherwise report them as direct changes.
func nextBase(in mergeInput, fileWithNotes *fsm.Table) appliedFile {
	base := in.file
	if !in.fileHasNotes {
		base.table = fileWithNotes
	}
	return base
}

// mergeTables returns the current table with the edits that lead from the base to the file.
func (p *Plan) mergeTables(base appliedFile, current, file *fsm.Table) (*fsm.Table, error) {
	if file.Type == dict.TypeHash {
		return mergeHashTable(base, current, file, p.now), nil
	}
	// The rules of a cidr or regexp table have an order, so they are merged as a text.
	return p.mergePatternTable(base.table, current, file)
}

// mergeHashTable merges key by key. It starts from the file, and puts back the direct changes that the file has not overruled.
func mergeHashTable(base appliedFile, current, file *fsm.Table, now time.Time) *fsm.Table {
	if isUntouched(current, base) {
		return file // This is the usual case, and saves a lookup for each edited key.
	}
	result := file.EditSorted()
	noteEdits := sync.OnceValue(func() []noteEdit { return noteEditsBetween(base.table, file) })
	for difference := range fsm.DiffItems(current, file) {
		inFile := difference.NewItem()
		versions := threeway.Items{Base: base.item(difference.Key), Current: difference.OldItem(), Wanted: inFile}
		if hasConflictOfNotes(versions) && hasOnlyMoved(noteEditOf(versions.Base, inFile), noteEdits()) {
			versions.Wanted.Permanent.Note = versions.Current.Permanent.Note
		}
		merged := versions.MergePreferringWanted(now)
		if !merged.Equal(inFile) {
			result.Set(difference.Key, merged)
		}
	}
	return result.Table()
}

// isUntouched reports whether a table certainly has no direct changes. The comparison of the two tables would miss a change of a line
// with an expiry date, so a base with such lines never counts.
func isUntouched(current *fsm.Table, base appliedFile) bool {
	hasExpiryDates := len(base.dated) > 0
	return !hasExpiryDates && !changeset.HasAny(fsm.DiffItems(base.table, current))
}
