package tables

import (
	"iter"

	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
	"postraft/ops/tables/internal/replica"
)

// A TableChange is the part of a Plan that concerns one table.
//
// Other writers can change the table between a check of the plan and its commit. A check whose verdict rests on old values or on counts
// therefore calls Changes or Inspect, which make the commit fail if their result is outdated. No other method affects the commit.
type TableChange struct {
	Name string

	// Creates is true if the table does not exist yet.
	Creates bool

	// Structural is true if the change concerns the table as a whole: its existence, name, type,
	// settings or key folding, or the rules of a pattern table.
	Structural bool

	plan *Plan

	// Invariant: changes describes the whole effect of payload. Checks and previews read changes, and the commit sends payload. For example,
	// an import that alters most keys of a table has those keys as changes, and the whole new table as payload.
	changes iter.Seq[fsm.Change] // for the text of a pattern table, the lines that differ
	payload commit.Table

	requested iter.Seq[fsm.Change] // of an edit: changes, together with those that have no effect

	limits *importLimits // nil unless the change is an import, a sync, an apply, a restore, or a limit that evicts entries
}

// After returns the table as it will be after the change, or nil if it will not exist. The caller must not use the result once the
// check has returned, because a commit consumes imported entries.
func (t *TableChange) After() *fsm.Table {
	return t.payload.Result()
}

// Changes yields each key that the change modifies, with its old and new value. After this call, the commit fails with a conflict if another
// writer has made that list wrong.
func (t *TableChange) Changes() iter.Seq[fsm.Change] {
	t.dependOnChanges()
	return t.changes
}

// dependOnChanges makes the commit depend on those parts of the table from which changes was computed.
func (t *TableChange) dependOnChanges() {
	switch t.payload.Action {
	case fsm.ActionEdit:
		// Only the written keys matter, and an edit that is not blind has a condition on each of them.
		t.payload.IsBlind = false
	case fsm.ActionImport, fsm.ActionMerge:
		// These overwrite whatever permanent values the table has by then.
		t.plan.dependOnPermanent(t.Name)
	case fsm.ActionText:
		t.plan.dependOnText(t.Name)
	default:
		t.plan.dependOnWholeTable(t.Name)
	}
}

// PeekChanges yields the keys for which a lookup will get another answer, with the old and the new one.
func (t *TableChange) PeekChanges() iter.Seq[fsm.Change] {
	return changeset.Filter(t.changes, func(change fsm.Change) bool { return !changeset.SameValue(change.Old, change.New) })
}

// PeekCoveredChanges yields the changes that lookups will see only after an expiry: those of permanent values underneath a temporary one.
func (t *TableChange) PeekCoveredChanges() iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		// The changes of a large import are not iterated without need.
		if after := t.payload.After; after != nil && after.TemporaryLen() == 0 {
			return
		}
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

// Writes yields each key that the change modifies, with its new value. The value is nil for a deletion. A key occurs twice if both
// its permanent and its temporary value are written. The slices are valid only until the next iteration.
func (t *TableChange) Writes() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for change := range fsm.ByLayer(t.changes) {
			if !yield(change.Key, change.New) {
				return
			}
		}
	}
}

// RequestedDeletions yields the keys that an edit deletes, including those that the table does not have.
func (t *TableChange) RequestedDeletions() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if t.requested == nil {
			return
		}
		for change := range t.requested {
			if change.New == nil && !yield(change.Key) {
				return
			}
		}
	}
}

// KeepsPermanentValues reports whether the change survives the next import or sync of its table, because it concerns only notes and
// temporary values. A temporary value that was copied from another cluster belongs to the sync.
func (t *TableChange) KeepsPermanentValues() bool {
	if t.Structural {
		return t.plan.OnlyConfigures()
	}
	if t.payload.IsBlind {
		return false // It writes the permanent value, whatever that is by then.
	}
	// Digests spare a large import another pass over its entries.
	if after := t.payload.After; after != nil && after.TemporaryLen()+t.payload.Before.TemporaryLen() == 0 {
		return after.Digest() == t.payload.Before.Digest()
	}
	for change := range t.changes {
		if changesPermanentValue(change) || replica.AltersCopiedValue(change) {
			return false
		}
	}
	return true
}

func changesPermanentValue(change fsm.Change) bool {
	return !changeset.SameValue(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value)
}

// changesAnything reports whether the table will differ afterwards.
func (t *TableChange) changesAnything() bool {
	return t.payload.Action != fsm.ActionEdit || changeset.HasAny(t.changes)
}

// needsCommit reports whether the commit has anything to do for the table. Unlike changesAnything, it includes the renewal of an
// entry in a cache.
func (t *TableChange) needsCommit() bool {
	return t.payload.HasWork()
}
