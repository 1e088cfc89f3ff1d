package tables

// A directory usually starts as an export, and a nightly import or a watched file may change a table before its first apply. No stored base
// then tells that the file is unedited, and the apply would revert those changes. This file recognizes such a file in the history: it has
// exactly the entries of an earlier version of its table.

import (
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// maxSearchedVersions limits the time of the search, because each version of a cidr table must be listed as a whole.
const maxSearchedVersions = 200

// exportedVersion returns the newest version of a table that has exactly the given permanent entries, or nil if there is none. It goes back
// no further than the index since. The version is that right after its values were written, so later notes count as changes of others.
func (p *Plan) exportedVersion(name string, entries *packed.Table, since uint64) *fsm.Table {
	version := p.Peek(name)
	typ := version.Type
	hasEntries := func(table *fsm.Table) bool {
		return table != nil && table.Type == typ && table.Permanent().Digest() == entries.Digest()
	}

	records, _ := p.node.FSM().History().Since(p.state, name, since)
	for _, index := range newestValueChanges(records) {
		end := len(records)
		for records[end-1].Index > index {
			end--
		}
		version = fsm.Undo(records[end:], version)
		records = records[:end]
		if hasEntries(version) {
			return version
		}
	}
	if oldest := fsm.Undo(records, version); hasEntries(oldest) {
		return oldest
	}
	return nil
}

// newestValueChanges returns the indexes of the log entries that have changed permanent values, newest first.
func newestValueChanges(records []fsm.Record) []uint64 {
	var indexes []uint64
	for _, record := range slices.Backward(records) {
		if record.Whole || !changeset.SameValue(record.OldItem().Permanent.Value, record.NewItem().Permanent.Value) {
			indexes = append(indexes, record.Index)
		}
	}
	indexes = slices.Compact(indexes)
	return indexes[:min(len(indexes), maxSearchedVersions)]
}
