package tables

// An apply stores its file with the table, as the base with which the next apply compares its own file. This file builds that base.
//
// It also computes the fsm.BaseDelta with which an undo restores the old base (undobase.go). The undo assumes that the table equalled the
// old base wherever the apply has changed something. The delta lists the keys for which that is wrong:
//
//	old base   table before   new file   table after   in the delta
//	ann        ann            eve        eve           no, the history shows ann
//	ann        bob            ann        bob           no, the new base still has ann
//	ann        bob            bob        bob           ann, because the file has adopted somebody's put
//	ann        bob            eve        eve           ann, because --force has overwritten that put

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// planNextBase adds the next base of a table to the plan, unless the stored one can stay.
func (p *Plan) planNextBase(change *TableChange, merge fileMerge) error {
	current := p.Peek(change.Name)
	isModified := change.payload.HasWork()
	next := fsm.Deployment{
		Stamp:      p.state.Index,
		FileDigest: merge.fileDigest,
		File:       merge.newBase.table,
		Dated:      merge.newBase.dated,
		Table:      current,
	}
	if isModified {
		next.Table = merge.result.after
	}
	if merge.oldBase.isKnown() {
		next.Deltas = append(deltasBefore(current, next.Stamp), newBaseDelta(merge.oldBase, current, next))
	}
	base, err := fsm.NewBase(next)
	if err != nil {
		return err
	}
	if isModified || isOutdatedBase(current.Base(), base) {
		p.bases[change.Name] = base
	}
	return nil
}

// isOutdatedBase reports whether the stored base must be replaced, although the table itself needs no change.
func isOutdatedBase(stored, next *fsm.Base) bool {
	if stored.FileDigest() != next.FileDigest() {
		return true
	}
	if !stored.IsKnown() && next.ExceedsLimit() {
		return false // The state machine has discarded the stored base as too large, and would discard this one too.
	}
	return !next.Equal(stored)
}

// deltasBefore returns the deltas of a table whose applies were planned before a Raft index. Any other delta belongs to a later apply, or
// was restored from a snapshot of another cluster.
func deltasBefore(table *fsm.Table, index uint64) []fsm.BaseDelta {
	return slices.DeleteFunc(table.Base().Deltas(), func(delta fsm.BaseDelta) bool { return delta.Stamp >= index })
}

// newBaseDelta returns the delta of the deployment next, which replaces a known base.
func newBaseDelta(oldBase applyBase, tableBefore *fsm.Table, next fsm.Deployment) fsm.BaseDelta {
	return fsm.BaseDelta{
		Stamp:          next.Stamp,
		FileDigest:     next.FileDigest,
		PreviousDigest: tableBefore.Base().FileDigest(),
		PermanentItems: lostBaseItems(oldBase.table, tableBefore, next),
		DatedRows:      replacedDatedRows(oldBase.dated, next.Dated),
	}
}

// lostBaseItems returns the permanent items of the old base that neither the history nor the new base will show.
func lostBaseItems(oldBase, tableBefore *fsm.Table, next fsm.Deployment) map[string]dict.Item {
	// The keys of a pattern table are line numbers, which may mean other rules after the apply.
	hasStableKeys := !dict.IsPattern(next.Table.Type)

	items := map[string]dict.Item{}
	for difference := range fsm.DiffItems(oldBase, tableBefore) {
		key := difference.Key
		inOldBase := difference.OldItem()
		inTable := difference.NewItem()
		if samePermanent(inOldBase, inTable) {
			continue
		}
		if hasStableKeys && samePermanent(inOldBase, next.File.Item(key)) && samePermanent(inTable, next.Table.Item(key)) {
			continue // The apply changes this key neither in the base nor in the table.
		}
		items[string(key)] = inOldBase.WithoutTemporary()
	}
	return items
}

// replacedDatedRows returns the old version of each line with an expiry date that was added, changed or deleted. It is empty for an added one.
func replacedDatedRows(oldRows, newRows map[string]dict.Item) map[string]dict.Item {
	replaced := map[string]dict.Item{}
	for _, rows := range []map[string]dict.Item{oldRows, newRows} {
		for key := range rows {
			oldRow := oldRows[key].WithPermanent(nil)
			if !oldRow.Equal(newRows[key]) {
				replaced[key] = oldRow
			}
		}
	}
	return replaced
}

// samePermanent reports whether two items are equal apart from their temporary values.
func samePermanent(a, b dict.Item) bool {
	return a.WithoutTemporary().Equal(b.WithoutTemporary())
}
