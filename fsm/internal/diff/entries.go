package diff

import (
	"bytes"
	"iter"

	"postraft/fsm/packed"
)

// Entries yields the changes that turn from into to, sorted by key. A nil table counts as empty. The key of a Change is
// valid until the next one is yielded. It does not read the entries that two versions of a table share in memory.
func Entries(from, to *packed.Table) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		if from != nil && to != nil && from.Digest() == to.Digest() {
			return
		}
		for c := range join(from, to, packed.SkipShared) {
			same := c.Old != nil && c.New != nil && bytes.Equal(c.Old, c.New)
			if !same && !yield(c) {
				return
			}
		}
	}
}

// Join yields each key that at least one of two tables has, with its values in both.
func Join(from, to *packed.Table) iter.Seq[Change] {
	return join(from, to, nil)
}

// join implements Join. Unless skip is nil, it may advance both cursors after each key that both tables have.
func join(from, to *packed.Table, skip func(oldCursor, newCursor *packed.Cursor)) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		oldCursor := cursorOf(from)
		newCursor := cursorOf(to)
		oldKey, oldValue, hasOld := oldCursor.Next()
		newKey, newValue, hasNew := newCursor.Next()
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
			if order == 0 && skip != nil {
				skip(oldCursor, newCursor)
			}
			if order <= 0 {
				oldKey, oldValue, hasOld = oldCursor.Next()
			}
			if order >= 0 {
				newKey, newValue, hasNew = newCursor.Next()
			}
		}
	}
}

func cursorOf(t *packed.Table) *packed.Cursor {
	if t == nil {
		t = &packed.Table{}
	}
	return t.Cursor()
}

// IsSmallMerge reports whether Merge edits base, which is then faster than building a new table.
func IsSmallMerge(base, over *packed.Table) bool {
	return over.Len() <= base.Len()/8
}

// Merge returns base with the entries of over added.
func Merge(base, over *packed.Table) *packed.Table {
	if IsSmallMerge(base, over) {
		e := base.Edit()
		for key, value := range over.All() {
			e.Put(key, value)
		}
		return e.Table()
	}
	merged, _ := packed.Build(func(yield func(key, value []byte) bool) { // It cannot fail, because the keys ascend.
		for c := range Join(base, over) {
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
