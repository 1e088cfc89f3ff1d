package tables

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A TableChange is the part of a Plan that concerns one table.
//
// Other writers can get in between a check of the change and its commit, so a check chooses its view by what it decides on:
//
//	to decide on                      use                  which
//	old values, or counts             Changes, Inspect     make the commit fail if those are outdated, like Plan.Read
//	only what is written              Writes               adds no condition, like Plan.Peek
//	the answers to lookups            PeekChanges          adds no condition
//	the answers after an expiry       PeekCoveredChanges   adds no condition
type TableChange struct {
	Name string

	// Creates is true if the table does not exist yet.
	Creates bool

	// Structural is true if the change concerns the table as a whole: its existence, name, type,
	// settings or key folding, or the rules of a pattern table.
	Structural bool

	plan *Plan

	// changes are the entries that differ, as people know them. For the text of a pattern table they are lines.
	//
	// Invariant: changes describes the whole effect of action and itemWrites together. Checks and previews read only the former, and the
	// commit sends only the latter.
	changes iter.Seq[fsm.Change]

	// The commit first carries out action, and then writes the new items of itemWrites.
	//
	//	action                                    takes its entries from   itemWrites holds
	//	ActionEdit                                nowhere                  all keys that are written
	//	ActionImport, ActionText, ActionRestore   after                    the items that are written on top, such as notes
	//	ActionMerge                               merged                   the same
	//	ActionDrop                                nowhere                  nothing
	//
	// For an edit, after may be nil, and After derives it. For any other action, nil means that the table will not exist.
	action     fsm.Action
	after      *fsm.Table
	itemWrites iter.Seq[fsm.Change]
	merged     *packed.Table

	// isBlind is true for a write of one value that says nothing about its note or expiry. Unless a check reads the key, it is sent
	// without a condition, so concurrent writers of that key do not conflict.
	isBlind bool

	limits *importLimits // nil unless hasImportLimits
}

// After returns the table as it will be after the change, or nil if it will not exist. The caller must not use the result once the
// check has returned, because a commit consumes imported entries.
func (t *TableChange) After() *fsm.Table {
	if t.after != nil || t.action != fsm.ActionEdit {
		return t.after
	}
	editor := t.plan.Peek(t.Name).EditItems()
	for change := range t.itemWrites {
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
		t.isBlind = false // The commit then checks the item of each key.
	case fsm.ActionImport, fsm.ActionMerge:
		t.plan.dependOnPermanent(t.Name)
	case fsm.ActionText:
		t.plan.dependOnText(t.Name)
	default:
		t.plan.dependOnWholeTable(t.Name)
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
			if !change.NewItem().IsTemporary() {
				continue
			}
			covered := fsm.Change{Key: change.Key, Old: change.OldItem().Permanent.Value, New: change.NewItem().Permanent.Value}
			if covered.IsEmpty() {
				continue
			}
			if !yield(covered) {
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
	if t.Structural || t.hasImportLimits() {
		return false
	}
	return !hasAny(filter(t.changes, changesPermanentValue)) && !hasAny(filter(t.changes, altersCopiedValue))
}

// hasImportLimits reports whether the change is subject to the limits of an import, as a sync, an apply and a restore also are.
func (t *TableChange) hasImportLimits() bool {
	return t.limits != nil
}

func changesPermanentValue(change fsm.Change) bool {
	return !sameValue(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value)
}

// changesAnything reports whether the table will differ afterwards.
func (t *TableChange) changesAnything() bool {
	return t.action != fsm.ActionEdit || hasAny(t.changes)
}

// needsCommit reports whether the commit has anything to do for the table.
func (t *TableChange) needsCommit() bool {
	return t.action != fsm.ActionEdit || hasAny(t.itemWrites)
}

// newRules returns the table after the change if that has other rules to compile, and otherwise nil.
func (t *TableChange) newRules() *fsm.Table {
	if t.plan.command != nil {
		return nil // A rename or a change of settings keeps the rules.
	}
	if t.action == fsm.ActionEdit || t.after == nil || !dict.IsPattern(t.after.Type) {
		return nil
	}
	return t.after
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}
