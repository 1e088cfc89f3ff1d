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

	// evicted is not nil if the history no longer shows what after should be.
	evicted error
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
			part.evicted = part.resultEvictedError(completeAfter)
		}
	}
	return part, true
}

// resultEvictedError returns the error for a change of a whole table that cannot be told apart
// from later changes, because some of those were evicted.
func (p tablePart) resultEvictedError(completeAfter uint64) error {
	subject := fmt.Sprintf("the result of change %d in table %s is", p.records[0].Index, p.name)
	err := incompleteHistoryError(subject, completeAfter)
	if p.before() == nil {
		return err
	}
	return &Refusal{
		Reason: ErrResultEvicted,
		Text:   err.Error(),
		Table:  p.name,
		Index:  p.before().Version,
	}
}

// isWhole reports whether the history has one record for the whole table instead of one per entry.
func (p tablePart) isWhole() bool {
	return p.records[0].Whole
}

// before returns the table before a change of the whole table, or nil if it did not exist.
func (p tablePart) before() *fsm.Table {
	return p.records[0].Before
}

// isEmpty reports whether the log entry only wrote what the table already had.
func (p tablePart) isEmpty() bool {
	if p.isWhole() {
		return p.before() != nil && Signature(p.before()) == Signature(p.after) && !hasAny(p.changes())
	}
	return !slices.ContainsFunc(p.records, func(r fsm.Record) bool { return !r.IsEmpty() })
}

// isStructural reports whether the part cannot be undone entry by entry: it changed rules, or the
// existence, type or key folding of the table.
func (p tablePart) isStructural() bool {
	if !p.isWhole() {
		return false
	}
	before := p.before()
	if before == nil || p.after == nil || dict.IsPattern(before.Type) {
		return true
	}
	return before.Type != p.after.Type || before.Settings.NoUTF8 != p.after.Settings.NoUTF8
}

// isAlwaysRevertible reports whether the change can be undone even if it is large or has created the table. An apply promises that,
// because its tables depend on each other. So does an undo.
func (p tablePart) isAlwaysRevertible() bool {
	way := p.records[0].Way
	return way == fsm.WayApply || way == fsm.WayUndo
}

// isUntouchedSince reports whether the table is still as a change of the whole table left it.
func (p tablePart) isUntouchedSince() bool {
	if p.current == nil || p.after == nil {
		return p.current == p.after
	}
	if p.before() == nil {
		// The table is to be dropped, which would lose later notes and networks too.
		return p.current.Type == p.after.Type && !hasAny(fsm.DiffItems(p.after, p.current))
	}
	return p.current.Digest() == p.after.Digest()
}

// isCheaperToReplace reports whether the part, which has changed the given number of entries, is
// best undone by putting the previous version back. An import would hold two more copies of most
// of the table in memory. A cache is never replaced, because it would lose its write order.
func (p tablePart) isCheaperToReplace(entries int) bool {
	if p.before() == nil || p.current == nil || entries <= p.before().Len()/2 {
		return false
	}
	return p.current.Settings == p.before().Settings && !p.current.Settings.IsCache()
}

// changes yields the changed entries. A key is valid only until the next iteration.
func (p tablePart) changes() iter.Seq[fsm.Change] {
	if p.isWhole() {
		return fsm.DiffItems(p.before(), p.after)
	}
	return func(yield func(fsm.Change) bool) {
		for _, record := range p.records {
			if record.IsEmpty() {
				continue
			}
			if !yield(record.Change) {
				return
			}
		}
	}
}

// visibleChanges is changes with the lines of a pattern table compared as a preview shows them.
func (p tablePart) visibleChanges() iter.Seq[fsm.Change] {
	if p.isWhole() {
		return changesBetween(p.before(), p.after)
	}
	return p.changes()
}

// planRestore adds the change that puts the previous version of the table back.
func (p tablePart) planRestore(plan *Plan) {
	plan.Forced = true
	plan.addReplacement(p.name, fsm.ActionRestore, p.before())
	plan.Read(p.name)
}

// planRevert adds the change that reverts the part, and keeps what has changed since.
func (p tablePart) planRevert(plan *Plan) {
	if !p.isStructural() {
		plan.addEdit(p.name, p.reverts(plan.now))
		if p.isWhole() && plan.attempt != afterConflict {
			plan.dependOnPermanent(p.name) // This spares a large change the conditions of its keys.
		}
		return
	}

	plan.Forced = true
	if p.before() == nil {
		plan.addReplacement(p.name, fsm.ActionDrop, nil)
		plan.Read(p.name)
		return
	}
	after := p.revertedTable(plan.now)
	if p.current == nil || p.current.Type != after.Type || !dict.IsPattern(after.Type) {
		plan.addReplacement(p.name, fsm.ActionRestore, after)
		plan.Read(p.name)
		return
	}
	table := plan.addReplacement(p.name, fsm.ActionText, after)
	table.writtenKeys = fsm.DiffMetadata(p.current, after)
	plan.dependOnText(p.name)
}

// reverts yields the changes that revert the entries which have not been modified again, ordered by key.
func (p tablePart) reverts(now time.Time) iter.Seq[fsm.Change] {
	changes := p.changes()
	if !p.isWhole() {
		byKey := func(a, b fsm.Change) int { return bytes.Compare(a.Key, b.Key) }
		changes = slices.Values(slices.SortedStableFunc(changes, byKey))
	}
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			revert, ok := Revert(change, p.current.Item(change.Key), now)
			if ok && !yield(revert) {
				return
			}
		}
	}
}

// revertedTable returns the table before a structural change, with the notes and temporary values that were written since.
func (p tablePart) revertedTable(now time.Time) *fsm.Table {
	editor := restoredOver(p.current, p.before(), now).EditItems()
	for later := range fsm.DiffMetadata(p.after, p.current) {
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
