// Package diff has the Change of one key. It finds the changes between two packed tables.
//
// Nil stands for "no entry" everywhere, and differs from an empty value.
package diff

import (
	"bytes"
	"iter"

	"postraft/dict"
)

// A Change is a difference between two tables at one key. Old or New is nil if that table does not have the key.
type Change struct {
	Key, Old, New []byte // the values are those that lookups see

	// Items is nil unless the key has a note or a temporary value on either side. Old and New may then be equal.
	Items *ItemChange
}

// An ItemChange is the difference between two items of one key.
type ItemChange struct {
	Old, New dict.Item
}

// NewChange returns the Change between two items. It shares their memory.
func NewChange(key []byte, before, after dict.Item) Change {
	change := Change{
		Key: key,
		Old: before.Current().Value,
		New: after.Current().Value,
	}
	if !before.IsPlain() || !after.IsPlain() {
		change.Items = &ItemChange{Old: before, New: after}
	}
	return change
}

// OldItem returns the item before the change.
func (c Change) OldItem() dict.Item {
	if c.Items == nil {
		return dict.PlainItem(c.Old)
	}
	return c.Items.Old
}

// NewItem returns the item after the change.
func (c Change) NewItem() dict.Item {
	if c.Items == nil {
		return dict.PlainItem(c.New)
	}
	return c.Items.New
}

// IsEmpty reports whether the change leaves the item as it is.
func (c Change) IsEmpty() bool {
	if c.Items == nil {
		return SameValue(c.Old, c.New)
	}
	return c.Items.Old.Equal(c.Items.New)
}

// SameValue compares two values. Nil stands for no entry, which differs from an empty value.
func SameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}

// ByLayer splits each change into that of the permanent value and that of the temporary one, and yields those that are not empty.
// A change without Items is yielded as it is.
func ByLayer(changes iter.Seq[Change]) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for change := range changes {
			if change.Items == nil {
				if !yield(change) {
					return
				}
				continue
			}
			before := change.Items.Old
			after := change.Items.New
			if !before.IsTemporary() && !after.IsTemporary() {
				if !change.IsEmpty() && !yield(change) {
					return
				}
				continue
			}
			permanent := NewChange(change.Key, before.WithoutTemporary(), after.WithoutTemporary())
			if !permanent.IsEmpty() && !yield(permanent) {
				return
			}
			temporary := NewChange(change.Key, before.WithPermanent(nil), after.WithPermanent(nil))
			if !temporary.IsEmpty() && !yield(temporary) {
				return
			}
		}
	}
}

// Clone returns a copy of a change that keeps no other memory alive.
func Clone(c Change) Change {
	if c.Items != nil {
		return NewChange(bytes.Clone(c.Key), cloneItem(c.Items.Old), cloneItem(c.Items.New))
	}
	memory := make([]byte, 0, len(c.Key)+len(c.Old)+len(c.New))
	for _, part := range []*[]byte{&c.Key, &c.Old, &c.New} {
		if *part != nil {
			from := len(memory)
			memory = append(memory, *part...)
			*part = memory[from:len(memory):len(memory)]
		}
	}
	return c
}

func cloneItem(item dict.Item) dict.Item {
	clone, _ := dict.DecodeItem(item.Encode()) // It cannot fail for an item that a table holds.
	return clone
}
