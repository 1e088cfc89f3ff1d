package tables

// A directory for "postraft apply" usually starts as an export, and a table may change between that export and the first apply:
//
//	index 10   an import writes a and b
//	           somebody exports the table, so the file has a and b
//	index 20   the nightly import adds c
//	           the first apply runs
//
// No earlier apply has stored a base, so nothing says whether somebody has deleted c from the file. This file searches the history for a
// version of the table that equals the file. It finds that of index 10, so the file is unedited, and the apply keeps c.

import (
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// maxSearchedVersions limits the time of the search, because each version of a cidr table must be listed as a whole.
const maxSearchedVersions = 200

// findVersionWithEntries returns the newest version of a table that has exactly the given permanent entries, or nil if there is none. It
// does not search further back than the Raft index since.
func (p *Plan) findVersionWithEntries(name string, entries *packed.Table, since uint64) *fsm.Table {
	current := p.Peek(name)
	records, _ := p.node.FSM().History().Since(p.state, name, since) // An incomplete history only means fewer versions to search.
	for version := range recentVersions(current, records) {
		if version != nil && version.Type == current.Type && version.Permanent().Digest() == entries.Digest() {
			return version
		}
	}
	return nil
}

// recentVersions yields versions of a table, newest first, by undoing its history records. A version is nil if the table did not exist.
//
// It yields the table as each change of permanent values has left it. A note that somebody has added later is thus not in that version, and
// the apply keeps it. The last version is always the one before all records, even if maxSearchedVersions has cut the search short.
func recentVersions(current *fsm.Table, records []fsm.Record) iter.Seq[*fsm.Table] {
	return func(yield func(*fsm.Table) bool) {
		version := current
		remaining := records
		for _, index := range newestValueChanges(records) {
			var later []fsm.Record
			remaining, later = splitRecordsAfter(remaining, index)
			version = fsm.Undo(later, version)
			if !yield(version) {
				return
			}
		}
		yield(fsm.Undo(remaining, version))
	}
}

// splitRecordsAfter divides records, which are in the order of the log, into those up to a Raft index and the later ones.
func splitRecordsAfter(records []fsm.Record, index uint64) (upToIndex, later []fsm.Record) {
	end := len(records)
	for end > 0 && records[end-1].Index > index {
		end--
	}
	return records[:end], records[end:]
}

// newestValueChanges returns the Raft indexes at which permanent values have changed, newest first, and at most maxSearchedVersions.
func newestValueChanges(records []fsm.Record) []uint64 {
	var indexes []uint64
	for _, record := range slices.Backward(records) {
		replacesTable := record.Whole
		if replacesTable || !changeset.SameValue(record.OldItem().Permanent.Value, record.NewItem().Permanent.Value) {
			indexes = append(indexes, record.Index)
		}
	}
	indexes = slices.Compact(indexes) // One log entry has a record for each key.
	return indexes[:min(len(indexes), maxSearchedVersions)]
}
