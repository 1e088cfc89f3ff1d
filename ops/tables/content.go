package tables

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// WriteText writes a table as source text that imports to the same table.
func WriteText(w io.Writer, t *fsm.Table) error {
	if dict.IsPattern(t.Type) {
		_, err := w.Write(pattern.Text(t.All()))
		return err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	if t.Len() == 0 {
		// Importing a text without any comment would be refused, see ImportOptions.MayBeEmpty.
		out.WriteString("# no entries\n")
	}
	source := dict.NewSourceWriter(out)
	source.Options.NoUTF8 = t.Settings.NoUTF8
	for key, value := range t.All() {
		if err := source.Entry(key, value); err != nil {
			return err
		}
	}
	return out.Flush()
}

// build packs entries into a table. It fails if ctx has ended, because entries may then be missing.
func build(ctx context.Context, entries iter.Seq2[[]byte, []byte]) (*packed.Table, error) {
	table, err := packed.Build(entries)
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
func packChanges(changes iter.Seq[fsm.Change]) (written, removed *packed.Table, err error) {
	pack := func(removals bool) (*packed.Table, error) {
		return packed.Build(func(yield func(key, value []byte) bool) {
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
