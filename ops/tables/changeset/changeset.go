// Package changeset finds, filters, counts and packs the changes between two versions of a table.
//
// The changes are a sequence and not a list, because an import can have millions. Each pass computes them again, and a key is valid only
// until the next change is yielded.
package changeset

import (
	"bytes"
	"fmt"
	"iter"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// Counts summarizes changes. The permanent and the temporary value of one key count as two entries.
type Counts struct {
	Added   int
	Changed int
	Removed int
	Empty   int   // added or changed entries that dict.CheckUseful refuses
	Bytes   int64 // size of the keys and their new values

	// Uncovered is how many of the removed entries are temporary values of keys whose permanent value applies again.
	Uncovered int
}

// Count makes one pass over some changes.
func Count(changes iter.Seq[fsm.Change]) Counts {
	var c Counts
	countingUncovered := Filter(changes, func(change fsm.Change) bool {
		if uncoversPermanent(change) {
			c.Uncovered++
		}
		return true
	})
	for change := range fsm.ByLayer(countingUncovered) {
		switch {
		case change.New == nil:
			c.Removed++
		case change.Old == nil:
			c.Added++
		default:
			c.Changed++
		}
		if change.New != nil && !SameValue(change.Old, change.New) && dict.CheckUseful(change.Key, change.New) != nil {
			c.Empty++
		}
		c.Bytes += int64(len(change.Key) + len(change.New))
	}
	return c
}

// uncoversPermanent reports whether a change ends the temporary value of a key that has a permanent one afterwards.
func uncoversPermanent(change fsm.Change) bool {
	return change.Items != nil && change.Items.Old.IsTemporary() && !change.Items.New.IsTemporary() && change.Items.New.Permanent.Value != nil
}

// Total returns the number of entries that differ.
func (c Counts) Total() int {
	return c.Added + c.Changed + c.Removed
}

// IsEffective reports whether a change alters its item.
func IsEffective(change fsm.Change) bool {
	return !change.IsEmpty()
}

// None is the empty sequence of changes.
func None(func(fsm.Change) bool) {}

// Filter yields the changes that keep accepts.
func Filter(changes iter.Seq[fsm.Change], keep func(fsm.Change) bool) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			if keep(change) && !yield(change) {
				return
			}
		}
	}
}

// HasAny reports whether a sequence, such as one of changes or of their keys, has at least one element.
func HasAny[T any](sequence iter.Seq[T]) bool {
	for range sequence {
		return true
	}
	return false
}

// VersionOf returns the version of a table, which grows with each change, or 0 if the table is nil.
func VersionOf(table *fsm.Table) uint64 {
	if table == nil {
		return 0
	}
	return table.Version
}

// SameValue compares two values. Nil stands for no entry, which differs from an empty value.
func SameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}

// Pack builds a table from valid entries in ascending order, subject to the memory budget.
func Pack(memory *budget.Reservation, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := packed.Build(memory.Entries(entries))
	if refusal := memory.Err(); refusal != nil {
		return nil, refusal
	}
	return table, err
}

// PackChanges splits changes, which must ascend by key, into the written entries and the removed keys.
func PackChanges(memory *budget.Reservation, changes iter.Seq[fsm.Change]) (written, removed *packed.Table, err error) {
	var writes, removals packed.Builder
	input := memory.NewInput()
	for change := range changes {
		if err := input.AddEntry(change.Key, change.New); err != nil {
			return nil, nil, err
		}
		if change.New == nil {
			removals.Add(change.Key, nil)
		} else {
			writes.Add(change.Key, change.New)
		}
	}
	written, err = writes.Table()
	if err != nil {
		return nil, nil, err
	}
	removed, err = removals.Table()
	return written, removed, err
}

// CheckTemporary returns an error unless an item has a temporary value that a type of table can hold under a key. It is for items that
// no request has validated, such as those from another cluster.
func CheckTemporary(typ string, key []byte, item dict.Item) error {
	layer := item.Temporary
	annotation := dict.Annotation{Key: key, Note: layer.Note, Value: layer.Value, Expires: item.Expires}
	if err := annotation.Check(); err != nil {
		return err
	}
	if item.IsTemporary() && typ == dict.TypeHash {
		return nil
	}
	network, err := pattern.ParseNetwork(string(key))
	isNetwork := err == nil && bytes.Equal(key, pattern.AppendNetwork(nil, network))
	if item.IsTemporary() && typ == dict.TypeCIDR && isNetwork && layer.Rank > 0 {
		return pattern.CheckResult(key, layer.Value)
	}
	return fmt.Errorf("%w: a %s table cannot hold it", dict.ErrBadSource, typ)
}
