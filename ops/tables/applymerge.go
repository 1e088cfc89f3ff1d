package tables

// An apply writes only what its file has changed since the last apply, so that a put by the help desk survives a deployment. This file
// computes the resulting table with a three-way merge, as git does:
//
//	key      base (the last applied file)   current table   new file   result
//	info@    ann                            bob             ann        bob
//	sales@   ann                            ann             eve        eve
//	press@   ann                            bob             eve        eve
//
// Invariant: the result has every edit of the file, even in a conflict such as press@. drift.go finds the conflicts afterwards.
//
// Invariant: the next base is the file, and never the result. So info@ still differs from the base, and each later apply keeps it again.

import (
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// A fileMerge is the outcome of merging one file into its table.
type fileMerge struct {
	oldBase    applyBase // the file of the last apply; empty for a new table
	newBase    applyBase // the file of this apply
	fileDigest string    // of the file of this apply
	result     content   // the table before and after the apply
}

// mergeFile computes what a file makes of its table. It does not change the plan.
func (op *ApplyDirectory) mergeFile(p *Plan, file *ImportTable) (fileMerge, error) {
	current := p.Peek(file.Table)
	imported, err := file.contentFor(current, p.now, p.memory) // This is what a plain import of the file would do.
	if err != nil {
		return fileMerge{}, err
	}
	imported.mayWriteBlindly = false // An apply must not overwrite what somebody writes between its plan and its commit.
	merge := fileMerge{
		newBase:    applyBase{table: imported.after, dated: file.datedRows(imported.after, p.now)},
		fileDigest: file.fileDigest(),
		result:     imported,
	}
	if current == nil {
		merge.oldBase = applyBase{table: emptyLike(imported.after)}
		return merge, nil
	}

	merge.oldBase = op.baseOf(p, file)
	if !merge.oldBase.isKnown() && current.Base().FileDigest() == merge.fileDigest {
		merge.oldBase = merge.newBase // The file is unchanged, so it is its own base.
	}
	wanted := merge.oldBase.withoutDeletedRows(imported.after, merge.newBase.dated)
	merge.newBase.table = wanted
	if !merge.oldBase.isKnown() || p.revertsOthers {
		merge.result.after = wanted // Without a base, or with --force, the table becomes equal to the file.
		return merge, nil
	}

	wanted = restoreOmittedNotes(wanted, merge.oldBase.table)
	if !file.hasNotes() {
		merge.newBase.table = wanted // Otherwise each later apply would report the restored notes as changes of others.
	}
	merge.result, err = p.mergeWithCurrent(imported, merge.oldBase, wanted)
	if err != nil {
		return fileMerge{}, err
	}
	return merge, nil
}

// mergeWithCurrent turns the content of an import into that of a three-way merge. The base must be known.
func (p *Plan) mergeWithCurrent(imported content, base applyBase, wanted *fsm.Table) (content, error) {
	current := imported.before
	merged := imported
	if wanted.Type == dict.TypeHash {
		merged.after = mergeHashTable(base, current, wanted, p.now)
		return merged, nil
	}
	after, err := p.mergePatternTable(base.table, current, wanted)
	if err != nil {
		return content{}, err
	}
	merged.after = after

	// A pattern table is committed as its whole text, followed by the notes and single networks that importing the text would not leave.
	merged.items = fsm.DiffMetadata(current.Reimported(after.Table), after)
	return merged, nil
}

// mergeHashTable merges the three versions key by key.
func mergeHashTable(base applyBase, current, wanted *fsm.Table, now time.Time) *fsm.Table {
	// Usually nobody else has written, and then no key of a large file needs a lookup.
	if len(base.dated) == 0 && !changeset.HasAny(fsm.DiffItems(base.table, current)) {
		return wanted
	}
	editor := wanted.EditSorted()
	for change := range fsm.DiffItems(current, wanted) {
		items := threeway.Items{Base: base.item(change.Key), Current: change.OldItem(), Wanted: change.NewItem()}
		merged := items.MergePreferringWanted(now)
		if !merged.Equal(items.Wanted) {
			editor.Set(change.Key, merged)
		}
	}
	return editor.Table()
}
