package tables

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// WriteText writes a table as source text that imports to the same table.
func WriteText(w io.Writer, t *fsm.Table) error {
	return WriteEntriesAsText(w, t, t.All())
}

// WriteEntriesAsText is WriteText for some of the entries of a table.
func WriteEntriesAsText(w io.Writer, t *fsm.Table, entries iter.Seq2[[]byte, []byte]) error {
	out := bufio.NewWriterSize(w, 64<<10)
	if dict.IsPattern(t.Type) {
		// After an error, out discards everything, and Flush reports it.
		for _, line := range entries {
			out.Write(line)
			out.WriteByte('\n')
		}
		return out.Flush()
	}

	isEmpty := true
	source := dict.NewSourceWriter(out)
	source.Options.NoUTF8 = t.Settings.NoUTF8
	for key, value := range entries {
		isEmpty = false
		if err := source.Entry(key, value); err != nil {
			return err
		}
	}
	if isEmpty {
		// Importing a text without any comment would be refused, see ImportOptions.MayBeEmpty.
		out.WriteString("# no entries\n")
	}
	return out.Flush()
}

// build packs entries into a table. It fails if ctx has ended, because entries may then be missing.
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

// packChanges splits changes into the written entries and the removed keys. It iterates over the
// changes twice, and they must be ordered by key.
func (n Node) packChanges(changes iter.Seq[fsm.Change]) (written, removed *packed.Table, err error) {
	pack := func(removals bool) (*packed.Table, error) {
		return n.pack(func(yield func(key, value []byte) bool) {
			for change := range changes {
				isRemoval := change.New == nil
				if isRemoval == removals && !yield(change.Key, change.New) {
					return
				}
			}
		})
	}
	written, err = pack(false)
	if err != nil {
		return nil, nil, err
	}
	removed, err = pack(true)
	if err != nil {
		return nil, nil, err
	}
	return written, removed, nil
}

// differenceLoads returns the loads that fsm.StageCommit expects with IfVersion: the entries to
// write, and then the keys to remove, if there are any. removed may be nil.
func differenceLoads(name, typ string, written, removed *packed.Table) []load {
	loads := []load{{name: name, typ: typ, table: written}}
	if removed != nil && removed.Len() > 0 {
		loads = append(loads, load{name: name, typ: typ, table: removed})
	}
	return loads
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

// valueIn returns a copy of the value of a key. It returns nil if the key or the table does not
// exist; an empty value is not nil.
func valueIn(table *fsm.Table, key []byte) []byte {
	if table == nil {
		return nil
	}
	value, found := table.Get(key)
	if !found {
		return nil
	}
	return append([]byte{}, value...)
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool {
	return bytes.Equal(a, b) && (a == nil) == (b == nil)
}

// pack builds a table from valid entries in ascending order, subject to the memory budget.
func (n Node) pack(entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := packed.Build(n.Memory.Entries(entries))
	if refusal := n.Memory.Err(); refusal != nil {
		return nil, refusal
	}
	return table, err
}
