package tables

import (
	"context"
	"fmt"
	"iter"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// build is changeset.Pack for entries from outside. It fails if ctx has ended, because entries may then be missing.
func (n Node) build(ctx context.Context, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := changeset.Pack(n.Memory, entries)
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

// withItemsOf returns a table that has no metadata with the items that source has for some keys, as they are at a time.
func withItemsOf(table, source *fsm.Table, isWanted func(key []byte) bool, now time.Time) *fsm.Table {
	if !source.HasMetadata() {
		return table
	}
	editor := table.EditSorted()
	for key, item := range source.AnnotatedItems() {
		if isWanted(key) {
			editor.Set(key, item.At(now))
		}
	}
	return editor.Table()
}
