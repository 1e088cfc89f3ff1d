// Package table holds one version of a raft table. A Table is immutable once it is shared, so readers need no lock.
//
// The entries of a Table have the values that lookups see. The rest of an item, which is its notes, its expiry and a hidden permanent
// layer, is in the sparse metadata. The entries of a pattern table are the lines of its text, and the first lookup compiles them.
//
// Table and ItemEditor are public as aliases in package fsm. What only the state machine may do is therefore a function, or a method
// of Editor or KeyEdit. Some of these functions modify a Table; the caller must not have shared it yet.
package table

import (
	"bytes"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/writeorder"
	"postraft/fsm/packed"
)

// A Table is one version of a raft table. It is immutable.
type Table struct {
	*packed.Table
	Type    string
	Version uint64 // index of the log entry that changed it last

	Settings dict.Settings
	order    *writeorder.Order // nil unless the table has max-entries or expire-after
	meta     *metadata         // nil unless some item has a note or a temporary value
	base     *Base             // nil unless the table was applied from a file

	compiled *compiled // nil unless the table holds patterns
}

// Check returns an error unless a table can have this name, type and settings.
func Check(name, typ string, settings dict.Settings) error {
	if err := dict.CheckTableName(name); err != nil {
		return err
	}
	if err := dict.CheckTableType(typ); err != nil {
		return err
	}
	return settings.Check(typ)
}

// New returns a table without metadata. A cache gets its order from ContinueWriteOrder or LoadOrder.
func New(entries *packed.Table, typ string, version uint64, settings dict.Settings) *Table {
	t := &Table{
		Table:    entries,
		Type:     typ,
		Version:  version,
		Settings: settings,
	}
	if dict.IsPattern(typ) {
		t.compiled = &compiled{}
	}
	return t
}

// WithVersion returns the content of t under another version, without its compiled rules, its base and the order of its entries.
func WithVersion(t *Table, version uint64) *Table {
	next := New(t.Table, t.Type, version, t.Settings)
	next.meta = t.meta
	return next
}

// DraftMerge returns the table after an import that adds the entries of over to the permanent ones of t.
func (t *Table) DraftMerge(over *packed.Table) *Table {
	return t.Reimported(diff.Merge(t.Permanent(), over))
}

// WithText returns a pattern table with other lines. It keeps its single networks.
func (t *Table) WithText(lines *packed.Table) *Table {
	next := New(lines, t.Type, t.Version, t.Settings)
	next.meta = t.meta
	return next
}

// Permanent returns the entries as they will be once all temporary items have expired. That is what an import replaces. It takes
// time in proportion to the number of those items, or to the size of a cidr table that has single networks.
func (t *Table) Permanent() *packed.Table {
	if t.meta != nil && t.meta.networks != nil {
		return t.linesWith(t.rankedRules(dict.Item.WithoutTemporary))
	}
	if t.TemporaryLen() == 0 {
		return t.Table
	}
	entries := t.Edit()
	var removed [][]byte // Deleting keys together rewrites each leaf only once.
	for key, item := range t.TemporaryItems() {
		if item.Permanent.Value == nil {
			removed = append(removed, bytes.Clone(key))
		} else {
			entries.Put(key, item.Permanent.Value)
		}
	}
	slices.SortFunc(removed, bytes.Compare)
	entries.DeleteAll(removed)
	return entries.Table()
}

// Reimported returns the table with other permanent entries. Temporary items stay, and so do the notes of the keys that remain.
// A cidr table keeps only its temporary networks, because the new text takes the place of all other rules.
func (t *Table) Reimported(permanent *packed.Table) *Table {
	next := New(permanent, t.Type, t.Version, t.Settings)
	if t.meta == nil {
		return next
	}
	next.meta = t.meta
	e := next.EditSorted()
	for key, value := range t.annotatedKeysIn(permanent) {
		if value == nil || !t.Expiry(key).IsZero() {
			e.Set(key, t.Item(key).WithPermanent(value))
		}
	}
	return e.Table()
}

// annotatedKeysIn yields each key of the metadata with the value that some entries have for it, or with nil.
func (t *Table) annotatedKeysIn(entries *packed.Table) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		if hasDenseMetadata(t) {
			for pair := range diff.Join(t.meta.items, entries) {
				if pair.Old != nil && !yield(pair.Key, pair.New) {
					return
				}
			}
			return
		}
		for key := range t.meta.items.After(nil) {
			value, _ := entries.Get(key)
			if !yield(key, value) {
				return
			}
		}
	}
}

// CountRemoved returns how many permanent entries of t are missing in next, and how many t has. Lines of a pattern table have no
// fixed keys. There it returns how many rules next has less than t, and how many rules t has.
func (t *Table) CountRemoved(next *packed.Table) (removed, entries int) {
	permanent := t.Permanent()
	if dict.IsPattern(t.Type) {
		entries = pattern.Count(permanent.All())
		return max(0, entries-pattern.Count(next.All())), entries
	}
	for c := range diff.Entries(permanent, next) {
		if c.New == nil {
			removed++
		}
	}
	return removed, permanent.Len()
}
