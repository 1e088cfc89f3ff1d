package tables

// This file computes the base that a table had at an earlier Raft index, for a restore of that version. Old bases are not stored, so it
// starts from the present one, and reverts each later apply as its undo would (undobaserebuild.go), newest first.
//
// That does not reach an index before the first apply, or before the oldest delta. The base then also gets the restored value of each of
// its entries that others have not changed in the present table. So the next apply writes those entries again.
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

// baseAt returns the base for the version that a table had at an index. restored is that version, and current the present one, which
// must have a known base.
func (p *Plan) baseAt(name string, index uint64, current, restored *fsm.Table) appliedFile {
	base := storedBase(current)
	records, _ := p.node.FSM().History().Records(p.state, name)
	latestCommit := p.state.Index
	for _, delta := range slices.Backward(deltasBefore(current, p.state.Index)) {
		commit := commitOfDelta(records, delta.Stamp, latestCommit)
		if commit <= index {
			return base
		}
		previous, ok := p.baseBeforeDelta(name, base, delta, commit)
		if !ok {
			break
		}
		base = previous
		latestCommit = delta.Stamp
	}

	if dict.IsPattern(current.Type) {
		base.table = withRestoredRules(base.table, current, restored)
	} else {
		base.table = withRestoredEntries(base.table, current, restored)
	}
	return base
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
	history := p.node.FSM().History()
	before, isKnown := history.At(p.state, name, commit-1)
	if !isKnown || !hasSameKindOfKeys(before, base.table) {
		return appliedFile{}, false
	}
	reverted := before
	if base.table.Type == dict.TypeHash {
		reverted = base.table
		if part, found := findPart(history, p.state, name, commit); found && storesBase(part.records[0].Way) {
			if part.kind != editedEntries && part.kind != replacedEntries {
				return appliedFile{}, false
			}
			reverted = revertKeys(base.table, part.changes())
		}
	}
	return appliedFile{
		table: reverted.WithPermanentItems(delta.PermanentItems),
		dated: previousExpiringLines(base.dated, delta),
	}, true
}

// withRestoredEntries gives the entries of a base their restored values, except those that others have changed in the current table.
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
	byOthers := threeway.DiffRules(current.Type, permanentText(current.Deployed()), permanentText(current))
	isChangedByOthers := map[string]bool{}
	for _, rule := range slices.Concat(byOthers.Added, byOthers.Changed, byOthers.Deleted) {
		isChangedByOthers[rule] = true
	}
	byRestore := threeway.DiffRules(current.Type, baseText, restoredText)
	rules := slices.DeleteFunc(slices.Concat(byRestore.Changed, byRestore.Deleted), func(rule string) bool { return isChangedByOthers[rule] })

	text := threeway.WithRulesFrom(current.Type, baseText, restoredText, rules)
	lines, _ := packed.Build(pattern.Entries(text)) // It cannot fail, because the line numbers ascend.
	return base.Reimported(lines)
}

// permanentText returns all permanent rules of a pattern table, including its single networks.
func permanentText(table *fsm.Table) []byte {
	return pattern.Text(table.Permanent().After(nil))
}
