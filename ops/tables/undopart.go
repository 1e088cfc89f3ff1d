package tables

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// A tablePart is what one log entry has done to one table.
type tablePart struct {
	name    string
	records []fsm.Record // at least one
	after   *fsm.Table   // the table just after the log entry; only set if isWhole
	current *fsm.Table   // nil if the table does not exist now

	// evictedErr is not nil if the history no longer shows what after should be. Such a part is refused before it is planned.
	evictedErr error

	entriesToUndo int // known once the part is checked
}

// findPart returns what the log entry at index has done to a table. ok is false if it has not
// changed the table, or only as a write to a cache.
func findPart(history *fsm.History, state *fsm.State, name string, index uint64) (part tablePart, ok bool) {
	part = tablePart{name: name}
	records, completeAfter := history.Records(state, name)
	for i := range records {
		if records[i].Index == index && !records[i].ByCache() {
			part.records = append(part.records, records[i])
		}
	}
	if len(part.records) == 0 {
		return tablePart{}, false
	}

	part.current, _ = state.Table(name)
	if part.isWhole() {
		after, known := history.At(state, name, index)
		part.after = after
		if !known {
			part.evictedErr = part.resultEvictedError(completeAfter)
		}
	}
	return part, true
}

// resultEvictedError returns the error for a change of a whole table that cannot be told apart
// from later changes, because some of those were evicted.
func (part tablePart) resultEvictedError(completeAfter uint64) error {
	subject := fmt.Sprintf("the result of change %d in table %s is", part.records[0].Index, part.name)
	err := incompleteHistoryError(subject, completeAfter)
	if part.before() == nil {
		return err
	}
	return &Refusal{
		Reason: ErrResultEvicted,
		Text:   err.Error(),
		Table:  part.name,
		Index:  part.before().Version,
	}
}

// isWhole reports whether the history has one record for the whole table instead of one per entry.
func (part tablePart) isWhole() bool {
	return part.records[0].Whole
}

// before returns the table before the change. It is nil if the table did not exist, and for every part that is not whole.
func (part tablePart) before() *fsm.Table {
	return part.records[0].Before
}

// isEmpty reports whether the log entry only wrote what the table already had.
func (part tablePart) isEmpty() bool {
	if part.isWhole() {
		return part.before() != nil && Signature(part.before()) == Signature(part.after) && !hasAny(part.changes())
	}
	return !slices.ContainsFunc(part.records, func(r fsm.Record) bool { return !r.IsEmpty() })
}

// isStructural reports whether the part cannot be undone entry by entry: it changed rules, or the
// existence, type or key folding of the table.
func (part tablePart) isStructural() bool {
	if !part.isWhole() {
		return false
	}
	before := part.before()
	if before == nil || part.after == nil || dict.IsPattern(before.Type) {
		return true
	}
	return before.Type != part.after.Type || before.Settings.NoUTF8 != part.after.Settings.NoUTF8
}

// isAlwaysRevertible reports whether the change can be undone even if it is large or has created the table. An apply promises that,
// because its tables depend on each other. So does an undo.
func (part tablePart) isAlwaysRevertible() bool {
	way := part.records[0].Way
	return way == fsm.WayApply || way == fsm.WayUndo
}

// isUntouchedSince reports whether the table is still as a change of the whole table left it.
func (part tablePart) isUntouchedSince() bool {
	if part.current == nil || part.after == nil {
		return part.current == part.after
	}
	if part.before() == nil {
		// The table is to be dropped, which would lose later notes and networks too.
		return part.current.Type == part.after.Type && !hasAny(fsm.DiffItems(part.after, part.current))
	}
	return part.current.Digest() == part.after.Digest()
}

// isCheaperToRestore reports whether putting the previous version back costs less than reverting the entries, which would hold two more
// copies of most of the table in memory. A cache is never restored, because it would lose its write order.
func (part tablePart) isCheaperToRestore() bool {
	if part.before() == nil || part.current == nil || part.entriesToUndo <= part.before().Len()/2 {
		return false
	}
	return part.current.Settings == part.before().Settings && !part.current.Settings.IsCache()
}

// changes yields the changed entries. A key is valid only until the next iteration.
func (part tablePart) changes() iter.Seq[fsm.Change] {
	if part.isWhole() {
		return fsm.DiffItems(part.before(), part.after)
	}
	return func(yield func(fsm.Change) bool) {
		for _, record := range part.records {
			if record.IsEmpty() {
				continue
			}
			if !yield(record.Change) {
				return
			}
		}
	}
}

// previewChanges is changes with the lines of a pattern table compared as a preview shows them.
func (part tablePart) previewChanges() iter.Seq[fsm.Change] {
	if part.isWhole() {
		return changesBetween(part.before(), part.after)
	}
	return part.changes()
}

// planRestore adds the change that puts the previous version of the table back.
func (part tablePart) planRestore(plan *Plan) {
	plan.Forced = true // The limits have accepted this content before.
	plan.addReplacement(part.name, fsm.ActionRestore, part.before())
	plan.dependOnWholeTable(part.name)
}

// planRevert adds the change that reverts the part, and keeps what has changed since.
func (part tablePart) planRevert(plan *Plan) {
	if part.isStructural() {
		part.planStructuralRevert(plan)
		return
	}
	plan.addEdit(part.name, part.reverts(plan.now))

	// For a large change, one condition on all permanent values is cheaper than one for each key. But writers of other keys break it,
	// so after a conflict the keys get their own conditions, and the undo cannot starve.
	if part.isWhole() && plan.attempt != afterConflict {
		plan.dependOnPermanent(part.name)
	}
}

// planStructuralRevert is planRevert for a part that cannot be reverted entry by entry.
func (part tablePart) planStructuralRevert(plan *Plan) {
	plan.Forced = true // The limits have accepted this content before.
	if part.before() == nil {
		// The change has created the table.
		plan.addReplacement(part.name, fsm.ActionDrop, nil)
		plan.dependOnWholeTable(part.name)
		return
	}

	reverted := part.revertedTable(plan.now)
	changesOnlyRules := part.current != nil && part.current.Type == reverted.Type && dict.IsPattern(reverted.Type)
	if changesOnlyRules {
		table := plan.addReplacement(part.name, fsm.ActionText, reverted)
		table.itemWrites = fsm.DiffMetadata(part.current, reverted)
		plan.dependOnText(part.name)
		return
	}

	// The change has dropped the table, or changed its type or key folding.
	plan.addReplacement(part.name, fsm.ActionRestore, reverted)
	plan.dependOnWholeTable(part.name)
}

// reverts yields the changes that revert the entries which have not been modified again, ordered by key.
func (part tablePart) reverts(now time.Time) iter.Seq[fsm.Change] {
	changes := part.changes()
	if !part.isWhole() {
		byKey := func(a, b fsm.Change) int { return bytes.Compare(a.Key, b.Key) }
		changes = slices.Values(slices.SortedStableFunc(changes, byKey))
	}
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			revert, ok := Revert(change, part.current.Item(change.Key), now)
			if ok && !yield(revert) {
				return
			}
		}
	}
}

// revertedTable returns the table before a structural change, with the notes and temporary values that were written since.
//
//	since the change, a key has got    its permanent value and note come from    its temporary value comes from
//	nothing                            before the change                         before the change
//	only another temporary value       before the change                         now
//	another note, or a single rule     now                                       now
func (part tablePart) revertedTable(now time.Time) *fsm.Table {
	editor := restoredOver(part.current, part.before(), now).EditItems()
	for later := range fsm.DiffMetadata(part.after, part.current) {
		was := later.OldItem().At(now)
		is := later.NewItem().At(now)
		if was.Equal(is) {
			continue
		}
		// Rules are reverted as a whole, so a later ban must not keep the rule underneath it from returning.
		if was.WithoutTemporary().Equal(is.WithoutTemporary()) {
			is.Permanent = editor.Item(later.Key).Permanent
		}
		editor.Set(later.Key, is)
	}
	return editor.Table()
}
