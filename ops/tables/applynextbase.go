package tables

// "postraft apply" merges a file into its table, and the base of that merge is the file of the previous apply. So each apply stores its
// file with the table, as an fsm.Base. This file builds that base, and decides whether it has to be written.
//
// The base can change while the table does not. Suppose that somebody has put bob for info@, and then writes bob into the file too. The
// apply has nothing to write to the table, but the base must change from ann to bob.
//
// A base also holds one delta for each recent apply. A delta is what the undo of that apply needs to restore the base before it.

import (
	"slices"

	"postraft/fsm"
)

// planNextBase adds the new base of a table to the plan, unless the stored one can stay. fileDigest is that of the applied file.
func (p *Plan) planNextBase(change *TableChange, merge fileMerge, fileDigest string) error {
	writesTable := change.needsCommit()
	if !writesTable {
		merge.newTable = merge.oldTable // A base is stored as its difference from the table, which stays exactly as it is.
	}
	next, err := buildBase(merge, fileDigest, p.state.Index)
	if err != nil {
		return err
	}
	if writesTable || mustReplaceBase(merge.oldTable.Base(), next) {
		p.bases[change.Name] = next
	}
	return nil
}

// buildBase returns the base that an apply leaves. planIndex is the Raft index at which the apply is planned, and identifies the apply.
func buildBase(merge fileMerge, fileDigest string, planIndex uint64) (*fsm.Base, error) {
	// If the old base is unknown, no undo can restore it, nor any base before it.
	var deltas []fsm.BaseDelta
	if merge.oldBase.isKnown() {
		deltas = append(deltasBefore(merge.oldTable, planIndex), newBaseDelta(merge, fileDigest, planIndex))
	}
	return fsm.NewBase(fsm.Deployment{
		Stamp:      planIndex,
		FileDigest: fileDigest,
		File:       merge.newBase.table,
		Dated:      merge.newBase.dated,
		Table:      merge.newTable,
		Deltas:     deltas,
	})
}

// mustReplaceBase reports whether an apply has to write its base even though the table stays as it is. Applying the same file twice
// must write nothing.
func mustReplaceBase(stored, next *fsm.Base) bool {
	if stored.FileDigest() != next.FileDigest() {
		return true
	}
	// The state machine discards a base that differs too much from its table. Writing it again would not help.
	wasDiscarded := !stored.IsKnown()
	if wasDiscarded && next.ExceedsLimit() {
		return false
	}
	return !next.Equal(stored)
}

// deltasBefore returns the deltas of the applies to a table that were planned before a Raft index, oldest first. Any other delta belongs
// to a later apply, or came with the snapshot of another cluster, whose indexes mean nothing here.
func deltasBefore(table *fsm.Table, index uint64) []fsm.BaseDelta {
	isLater := func(delta fsm.BaseDelta) bool { return delta.Stamp >= index }
	return slices.DeleteFunc(table.Base().Deltas(), isLater)
}
