package tables

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm"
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

func isEffective(change fsm.Change) bool {
	return !change.IsEmpty()
}

// noChanges is the empty sequence of changes.
func noChanges(func(fsm.Change) bool) {}

// filter yields the changes that keep accepts.
func filter(changes iter.Seq[fsm.Change], keep func(fsm.Change) bool) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			if keep(change) && !yield(change) {
				return
			}
		}
	}
}

func hasAny(changes iter.Seq[fsm.Change]) bool {
	for range changes {
		return true
	}
	return false
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}
