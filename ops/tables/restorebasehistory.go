package tables

// The base of a table is the file that "postraft apply" has last deployed to it. A restore of an earlier version needs the base of that
// time (restorebase.go), but old bases are not stored. This file computes one in two steps:
//
//  1. Rewind: revert the later applies in the current base, newest first, as their undo would. Each has stored a delta for that.
//  2. Estimate, if the deltas do not reach back far enough: give each entry of the base its restored value, so that the next apply writes
//     it again. An entry that somebody has edited directly in the current table is left as it is.
//
// For example, a version from before the first apply is restored:
//
//	key      current base   current table   restored table   computed base
//	info@    bob            bob             ann              ann
//	sales@   bob            eve             ann              bob    (edited directly)
//	help@    none           ann             ann              none   (never in a file)
//
// Invariant: the base gains no entry that was in no file, because the next apply would delete it from the table.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/threeway"
)

// baseAt returns the base for restored, which is the version that a table had at a Raft index. current must have a known base.
func (p *Plan) baseAt(name string, index uint64, current, restored *fsm.Table) appliedFile {
	base, hasReachedIndex := p.rewindBase(name, index, current)
	if hasReachedIndex {
		return base
	}
	if dict.IsPattern(current.Type) {
		base.table = withRestoredRules(base.table, current, restored)
	} else {
		base.table = withRestoredEntries(base.table, current, restored)
	}
	return base
}

// rewindBase returns the base of a table without the applies and restores since a Raft index. If the deltas or the history end before
// that index is reached, it returns the oldest base that they give.
func (p *Plan) rewindBase(name string, index uint64, current *fsm.Table) (base appliedFile, hasReachedIndex bool) {
	base = storedBase(current)
	records, _ := p.node.FSM().History().Records(p.state, name)
	latestCommit := p.state.Index
	for _, delta := range slices.Backward(deltasBefore(current, p.state.Index)) {
		commit := commitOfDelta(records, delta.Stamp, latestCommit)
		if commit <= index {
			return base, true
		}
		previous, ok := p.baseBeforeDelta(name, base, delta, commit)
		if !ok {
			return base, false
		}
		base = previous
		latestCommit = delta.Stamp // The previous apply was committed before this one was planned.
	}
	return base, false
}

// commitOfDelta returns the index at which the apply or the restore that was planned at stamp was committed, which is at most latest. An
// apply that has changed only the base has no record, and counts as committed right after its plan.
func commitOfDelta(records []fsm.Record, stamp, latest uint64) uint64 {
	for i := range records {
		record := &records[i]
		if record.Index > stamp && record.Index <= latest && storesBase(record.Way) {
			return record.Index
		}
	}
	return stamp + 1
}

// storesBase reports whether a change of some kind stores a base with a delta.
func storesBase(way fsm.Way) bool {
	return way == fsm.WayApply || way == fsm.WayRestore || way == fsm.WaySnapshot
}

// baseBeforeDelta returns a base without the effect of the change that has stored a delta. ok is false if the history lacks that change.
func (p *Plan) baseBeforeDelta(name string, base appliedFile, delta fsm.BaseDelta, commit uint64) (previous appliedFile, ok bool) {
	tableBefore, isKnown := p.node.FSM().History().At(p.state, name, commit-1)
	if !isKnown || !hasSameKindOfKeys(tableBefore, base.table) {
		return appliedFile{}, false
	}
	reverted := tableBefore // A pattern table is reverted as a whole.
	if base.table.Type == dict.TypeHash {
		reverted, ok = p.revertCommitInHashBase(name, base.table, commit)
		if !ok {
			return appliedFile{}, false
		}
	}
	return appliedFile{
		table: reverted.WithPermanentItems(delta.PermanentItems),
		dated: previousExpiringLines(base.dated, delta),
	}, true
}

// revertCommitInHashBase reverts, in the base of a hash table, the keys that an apply or a restore has written. ok is false if that
// commit has changed more than entries, such as the type of the table.
func (p *Plan) revertCommitInHashBase(name string, base *fsm.Table, commit uint64) (reverted *fsm.Table, ok bool) {
	part, found := findPart(p.node.FSM().History(), p.state, name, commit)
	if !found || !storesBase(part.records[0].Way) {
		return base, true // The apply has changed only the base, so it has no record.
	}
	if part.kind != editedEntries && part.kind != replacedEntries {
		return nil, false
	}
	return revertKeys(base, part.changes()), true
}

// withRestoredEntries gives the entries of a base their restored values, except those that were edited directly in the current table.
func withRestoredEntries(base, current, restored *fsm.Table) *fsm.Table {
	lastFile := current.Deployed()
	editor := base.EditSorted()
	for difference := range fsm.DiffItems(base, restored) {
		isInBase := difference.OldItem().Permanent.Value != nil
		if isInBase && samePermanent(lastFile.Item(difference.Key), current.Item(difference.Key)) {
			editor.Set(difference.Key, difference.NewItem().WithoutTemporary())
		}
	}
	return editor.Table()
}

// withRestoredRules is withRestoredEntries for a pattern table.
func withRestoredRules(base, current, restored *fsm.Table) *fsm.Table {
	baseText := permanentText(base)
	restoredText := permanentText(restored)
	isEditedDirectly := directlyEditedRules(current)
	byRestore := threeway.DiffRules(current.Type, baseText, restoredText)
	toRestore := slices.Concat(byRestore.Changed, byRestore.Deleted) // The added rules were in no file.
	toRestore = slices.DeleteFunc(toRestore, func(rule string) bool { return isEditedDirectly[rule] })

	text := threeway.WithRulesFrom(current.Type, baseText, restoredText, toRestore)
	lines, _ := packed.Build(pattern.Entries(text)) // It cannot fail, because the line numbers ascend.
	return base.Reimported(lines)
}

// directlyEditedRules returns the patterns in which a pattern table differs from its base.
func directlyEditedRules(table *fsm.Table) map[string]bool {
	diff := threeway.DiffRules(table.Type, permanentText(table.Deployed()), permanentText(table))
	isEdited := map[string]bool{}
	for _, rule := range slices.Concat(diff.Added, diff.Changed, diff.Deleted) {
		isEdited[rule] = true
	}
	return isEdited
}

// permanentText returns all permanent rules of a pattern table, including its single networks.
func permanentText(table *fsm.Table) []byte {
	return pattern.Text(table.Permanent().After(nil))
}
