package tables

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A TableChange is the part of a Plan that concerns one table.
type TableChange struct {
	Name string

	// Creates is true if the table does not exist yet.
	Creates bool

	// Structural is true if the change concerns the table as a whole: its existence, name, type,
	// settings or key folding, or the rules of a pattern table.
	Structural bool

	plan *Plan

	// changes are the entries that differ, as people know them. For the text of a pattern table they are lines.
	changes iter.Seq[fsm.Change]

	// The commit carries out action with the entries of after, and then gives the keys in writtenKeys their new items. For an edit,
	// after may be nil. For any other action, nil means that the table will not exist.
	action      fsm.Action
	after       *fsm.Table
	writtenKeys iter.Seq[fsm.Change]
	merged      *packed.Table // the entries for fsm.ActionMerge

	// isBlind is true for the write of one bare value that does not depend on the key's item.
	isBlind bool

	limits *importLimits // nil unless the change is subject to the limits of an import
}

// After returns the table as it will be after the change, or nil if it will not exist. The caller must not use the result once the
// check has returned, because a commit consumes imported entries.
func (t *TableChange) After() *fsm.Table {
	if t.after != nil || t.action != fsm.ActionEdit {
		return t.after
	}
	editor := t.plan.Peek(t.Name).EditItems()
	for change := range t.writtenKeys {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// Changes yields each key that the change modifies, with its old and new value. It makes the commit depend on all that decides which
// keys those are.
func (t *TableChange) Changes() iter.Seq[fsm.Change] {
	t.dependOnChanges()
	return t.changes
}

// dependOnChanges makes the commit depend on all that decides which keys the change modifies.
func (t *TableChange) dependOnChanges() {
	switch t.action {
	case fsm.ActionEdit:
		t.isBlind = false
	case fsm.ActionImport, fsm.ActionMerge:
		t.plan.dependOnPermanent(t.Name)
	case fsm.ActionText:
		t.plan.dependOnText(t.Name)
	default:
		t.plan.Read(t.Name)
	}
}

// PeekChanges is like Changes, but adds no condition to the commit, and omits the writes that change no answer to a lookup.
func (t *TableChange) PeekChanges() iter.Seq[fsm.Change] {
	return filter(t.changes, func(change fsm.Change) bool { return !sameValue(change.Old, change.New) })
}

// PeekCoveredChanges yields the changes of permanent values that a temporary value will cover. It adds no condition to the commit.
func (t *TableChange) PeekCoveredChanges() iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range t.changes {
			covered := fsm.Change{Key: change.Key, Old: change.OldItem().Permanent.Value, New: change.NewItem().Permanent.Value}
			if change.NewItem().IsTemporary() && !covered.IsEmpty() && !yield(covered) {
				return
			}
		}
	}
}

// Writes yields each key that the change writes, with its new value. The value is nil for a deletion. A key occurs twice if both
// its permanent and its temporary value are written. The slices are valid only until the next iteration. Writes adds no condition
// to the commit.
func (t *TableChange) Writes() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for change := range fsm.ByLayer(t.changes) {
			if !yield(change.Key, change.New) {
				return
			}
		}
	}
}

// KeepsPermanentValues reports whether the change concerns only notes and temporary values that an import or a sync leaves in place.
func (t *TableChange) KeepsPermanentValues() bool {
	if t.Structural || t.limits != nil {
		return false
	}
	return !hasAny(filter(t.changes, changesPermanentValue)) && !hasAny(filter(t.changes, altersCopiedValue))
}

func changesPermanentValue(change fsm.Change) bool {
	return !sameValue(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value)
}

// changesAnything reports whether the table will differ afterwards.
func (t *TableChange) changesAnything() bool {
	return t.action != fsm.ActionEdit || hasAny(t.changes)
}

// writes reports whether the commit has anything to do for the table.
func (t *TableChange) writes() bool {
	return t.action != fsm.ActionEdit || hasAny(t.writtenKeys)
}

// newRules returns the table after the change if that has other rules to compile, and otherwise nil.
func (t *TableChange) newRules() *fsm.Table {
	if t.action == fsm.ActionEdit || t.after == nil || !dict.IsPattern(t.after.Type) || t.plan.command != nil {
		return nil
	}
	return t.after
}

// An Effect compares a table before and after a change.
type Effect struct {
	Before *fsm.Table // nil if the table does not exist

	Added   int
	Changed int
	Removed int
}

// EntriesBefore returns the number of entries before the change.
func (e Effect) EntriesBefore() int {
	if e.Before == nil {
		return 0
	}
	return e.Before.Len()
}

// Inspect returns the effect of the change on the current content of the table. It makes the commit depend on the table's permanent
// values.
func (t *TableChange) Inspect() Effect {
	t.plan.dependOnPermanent(t.Name)
	counts := count(t.Changes())
	return Effect{
		Before:  t.plan.Peek(t.Name),
		Added:   counts.added,
		Changed: counts.changed,
		Removed: counts.removed,
	}
}

// counts summarizes changes. The permanent and the temporary value of one key count as two entries.
type counts struct {
	added   int
	changed int
	removed int
	empty   int   // added or changed entries that dict.CheckUseful refuses
	bytes   int64 // size of the keys and their new values
}

func count(changes iter.Seq[fsm.Change]) counts {
	var c counts
	for change := range fsm.ByLayer(changes) {
		switch {
		case change.New == nil:
			c.removed++
		case change.Old == nil:
			c.added++
		default:
			c.changed++
		}
		if change.New != nil && !sameValue(change.Old, change.New) && dict.CheckUseful(change.Key, change.New) != nil {
			c.empty++
		}
		c.bytes += int64(len(change.Key) + len(change.New))
	}
	return c
}

func (c counts) total() int {
	return c.added + c.changed + c.removed
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}
