package journal

// This file applies records to a state. Each table that they change is edited in place, and is indexed only once at the end. So the
// time does not grow with the product of the number of records and the size of a table.

import (
	"errors"
	"fmt"
	"maps"

	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// Replay returns the state to which records lead from base. It fails with an ErrInvalid if they were made for another base.
func Replay(base *state.State, records []*Record) (*state.State, error) {
	if len(records) == 0 {
		return base, nil
	}
	tables := maps.Collect(base.Each())
	changesByTable := map[string][]TableChange{}
	for _, record := range records {
		for _, change := range record.Tables {
			if change.IsDropped {
				delete(tables, change.Name)
				delete(changesByTable, change.Name)
			} else {
				changesByTable[change.Name] = append(changesByTable[change.Name], change)
			}
		}
	}

	for name, changes := range changesByTable {
		next, err := replayTable(name, tables[name], changes)
		if err != nil {
			return nil, fmt.Errorf("%w: table %s: %v", ErrInvalid, name, err)
		}
		tables[name] = next
	}
	last := records[len(records)-1]
	return state.New(last.Index, last.Term, tables), nil
}

// replayTable returns a table after some changes, of which none drops it. base is nil if the first change creates it.
func replayTable(name string, base *table.Table, changes []TableChange) (*table.Table, error) {
	if base == nil {
		base = emptyTable()
	}
	defined := definitionOf(base)
	var entryDeltas, metadataDeltas []delta
	for _, change := range changes {
		if len(change.definition) > 0 {
			defined = definition{}
			in := wire.NewDecoder(nil)
			in.JSON(change.definition, &defined)
			if err := in.Err(); err != nil {
				return nil, err
			}
		}
		entryDeltas = append(entryDeltas, change.entries)
		metadataDeltas = append(metadataDeltas, change.metadata)
	}
	if err := table.Check(name, defined.Type, defined.Settings); err != nil {
		return nil, err
	}

	entries, err := applyDeltas(base.Table, entryDeltas)
	if err != nil {
		return nil, err
	}
	metadata, err := applyDeltas(table.Metadata(base), metadataDeltas)
	if err != nil {
		return nil, err
	}
	next := table.New(entries, defined.Type, changes[len(changes)-1].version, defined.Settings)
	if err := table.LoadMetadata(next, metadata); err != nil {
		return nil, err
	}
	table.ContinueWriteOrder(next, nil)
	return next, nil
}

// applyDeltas returns entries after some deltas, and verifies the digest of the result.
func applyDeltas(base *packed.Table, deltas []delta) (*packed.Table, error) {
	editor := base.Edit()
	wantDigest := base.Digest()
	for _, d := range deltas {
		if len(d.edits) == 0 {
			continue
		}
		if err := applyEdits(editor, d.edits); err != nil {
			return nil, err
		}
		wantDigest = d.digest
	}
	result := editor.Table()
	if result.Digest() != wantDigest {
		return nil, errors.New("the entries do not match their digest")
	}
	return result, nil
}

func applyEdits(editor *packed.Editor, edits []byte) error {
	var deleted [][]byte // Deleting the keys together rewrites each leaf only once.
	in := wire.NewDecoder(edits)
	for in.Len() > 0 {
		kind := in.Byte()
		key := in.Bytes()
		switch kind {
		case kindPut:
			editor.Put(key, in.Bytes())
		case kindDelete:
			deleted = append(deleted, key)
		default:
			in.Fail("unknown kind %d", kind)
		}
	}
	editor.DeleteAll(deleted)
	return in.Err()
}
