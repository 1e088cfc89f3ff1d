package tables

import (
	"context"
	"fmt"
	"iter"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// pack builds a table from valid entries in ascending order, subject to the memory budget.
func (n Node) pack(entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := packed.Build(n.Memory.Entries(entries))
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	return table, err
}

// build is pack for entries from outside. It fails if ctx has ended, because entries may then be missing.
func (n Node) build(ctx context.Context, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := n.pack(entries)
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", dict.ErrBadSource, err)
	}
	return table, nil
}

// packChanges splits changes, which must ascend by key, into the written entries and the removed keys.
func (n Node) packChanges(changes iter.Seq[fsm.Change]) (written, removed *packed.Table, err error) {
	packWhere := func(wanted func(fsm.Change) bool) (*packed.Table, error) {
		return n.pack(func(yield func(key, value []byte) bool) {
			for change := range changes {
				if wanted(change) && !yield(change.Key, change.New) {
					return
				}
			}
		})
	}
	written, err = packWhere(func(change fsm.Change) bool { return change.New != nil })
	if err != nil {
		return nil, nil, err
	}
	removed, err = packWhere(func(change fsm.Change) bool { return change.New == nil })
	if err != nil {
		return nil, nil, err
	}
	return written, removed, nil
}

// withItemsOf returns a table that has no metadata with the items that source has for some keys, as they are at a time.
func withItemsOf(table, source *fsm.Table, isWanted func(key []byte) bool, now time.Time) *fsm.Table {
	if !source.HasMetadata() {
		return table
	}
	editor := table.EditItems()
	for key, item := range source.AnnotatedItems() {
		if isWanted(key) {
			editor.Set(key, item.At(now))
		}
	}
	return editor.Table()
}

// entriesOf returns the entries of a table, or nil if the table is nil.
func entriesOf(table *fsm.Table) *packed.Table {
	if table == nil {
		return nil
	}
	return table.Table
}

// versionOf returns the version of a table, or 0 if the table is nil.
func versionOf(table *fsm.Table) uint64 {
	if table == nil {
		return 0
	}
	return table.Version
}
