package fsm

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// A Change is a difference between two tables at one key. Old or New is nil if that table does not have the key.
type Change struct {
	Key, Old, New []byte // the values are those that lookups see

	// Items is nil unless the key has a note or a temporary value on either side. Old and New may then be equal.
	Items *ItemChange
}

// Diff yields the changes that turn from into to, sorted by key. A nil table counts as empty. The key of a Change is
// valid until the next one is yielded.
func Diff(from, to *packed.Table) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		if from != nil && to != nil && from.Digest() == to.Digest() {
			return
		}
		for c := range join(from, to) {
			same := c.Old != nil && c.New != nil && bytes.Equal(c.Old, c.New)
			if !same && !yield(c) {
				return
			}
		}
	}
}

// join yields each key that at least one of two tables has, with its values in both.
func join(from, to *packed.Table) iter.Seq[Change] {
	cursor := func(t *packed.Table) *packed.Cursor {
		if t == nil {
			t = &packed.Table{}
		}
		return t.Cursor()
	}
	return func(yield func(Change) bool) {
		from, to := cursor(from), cursor(to)
		oldKey, oldValue, hasOld := from.Next()
		newKey, newValue, hasNew := to.Next()
		for hasOld || hasNew {
			order := bytes.Compare(oldKey, newKey)
			if !hasOld {
				order = 1
			} else if !hasNew {
				order = -1
			}
			c := Change{Key: newKey}
			if order <= 0 {
				c.Key, c.Old = oldKey, oldValue
			}
			if order >= 0 {
				c.New = newValue
			}
			if !yield(c) {
				return
			}
			if order <= 0 {
				oldKey, oldValue, hasOld = from.Next()
			}
			if order >= 0 {
				newKey, newValue, hasNew = to.Next()
			}
		}
	}
}

// merge returns base with the entries of over added.
func merge(base, over *packed.Table) *packed.Table {
	if over.Len() <= base.Len()/8 { // then this is faster than a new table
		e := base.Edit()
		for key, value := range over.All() {
			e.Put(key, value)
		}
		return e.Table()
	}
	merged, _ := packed.Build(func(yield func(key, value []byte) bool) { // it cannot fail: the keys ascend
		for c := range join(base, over) {
			if c.New == nil {
				c.New = c.Old
			}
			if !yield(c.Key, c.New) {
				return
			}
		}
	})
	return merged
}

// CountRemoved returns how many permanent entries of t are missing in next, and how many t has. Lines of a pattern table have no
// fixed keys. There it returns how many rules next has less than t, and how many rules t has.
func (t *Table) CountRemoved(next *packed.Table) (removed, entries int) {
	permanent := t.Permanent()
	if dict.IsPattern(t.Type) {
		entries = pattern.Count(permanent.All())
		return max(0, entries-pattern.Count(next.All())), entries
	}
	for c := range Diff(permanent, next) {
		if c.New == nil {
			removed++
		}
	}
	return removed, permanent.Len()
}
