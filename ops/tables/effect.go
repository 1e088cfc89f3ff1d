package tables

import (
	"postraft/fsm"
	"postraft/ops/internal/changeset"
)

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
	changed := changeset.Count(t.Changes())
	return Effect{
		Before:  t.plan.Peek(t.Name),
		Added:   changed.Added,
		Changed: changed.Changed,
		Removed: changed.Removed,
	}
}
