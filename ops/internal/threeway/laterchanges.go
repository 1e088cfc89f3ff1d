package threeway

// The undo of a restore must keep later changes, such as a put of ann@example.com on the next day. This file finds the later changes of one
// key in the history of its table.
//
// The history has two kinds of record:
//
//	kind           made by                 holds
//	key record     a put, a delete, a ban  one key, with its old and new item
//	table record   a large import          the whole previous table; fsm.Record.Whole is true
//
// Listing the keys that a table record has changed could take more memory than the table. So only key records are indexed by key. For a
// table record, the key is looked up in the table before and after the record.

import (
	"slices"
	"time"

	"postraft/fsm"
)

// A History is the input from which LaterChanges are built.
type History struct {
	Records []fsm.Record // since the restore, oldest first; there may be gaps
	Current *fsm.Table

	// TableAt returns the table as it was after a log entry. isKnown is false if a gap in the history hides it.
	TableAt func(index uint64) (table *fsm.Table, isKnown bool)

	// IsIgnored selects records that write nothing, although a later restore may return to the state before them. It may be nil.
	IsIgnored func(fsm.Record) bool
}

// LaterChanges are the changes of one table since a restore.
type LaterChanges struct {
	records      []versionedRecord // oldest first
	keyRecords   map[string][]int  // the positions in records of the key records, by key
	tableRecords []int             // the positions in records of the table records

	isIgnored func(fsm.Record) bool // see History.IsIgnored
}

// A versionedRecord is a record with the versions of the table that are needed to read it.
//
// For a table record, before and after are the table before and after the record.
//
// A key record contains its own old and new item, but not the rule that the imported text of a cidr table has for the key. Only a table
// record changes the text. So before and after are both the table just before the next table record, or else the current table.
type versionedRecord struct {
	record        *fsm.Record
	before, after Version
}

// bytesPerRecord estimates the memory that LaterChanges take for one record.
const bytesPerRecord = 150

// LaterChanges indexes the records of a history. It fails only if the index needs too much memory.
func (r *Reader) LaterChanges(history History) (*LaterChanges, error) {
	if err := r.memory.Reserve(int64(len(history.Records)) * bytesPerRecord); err != nil {
		return nil, err
	}
	records, err := r.attachVersions(history)
	if err != nil {
		return nil, err
	}
	changes := &LaterChanges{records: records, keyRecords: map[string][]int{}, isIgnored: history.IsIgnored}
	for position, versioned := range records {
		if versioned.record.Whole {
			changes.tableRecords = append(changes.tableRecords, position)
		} else {
			key := string(versioned.record.Key)
			changes.keyRecords[key] = append(changes.keyRecords[key], position)
		}
	}
	return changes, nil
}

// attachVersions returns the records with their versions, oldest first. It omits a table record whose result is unknown.
func (r *Reader) attachVersions(history History) ([]versionedRecord, error) {
	// The history stores only previous tables, so the loop starts at the current table and walks back in time.
	nextVersion, err := r.Version(history.Current)
	if err != nil {
		return nil, err
	}
	records := make([]versionedRecord, 0, len(history.Records))
	for i := range slices.Backward(history.Records) {
		record := &history.Records[i]
		if !record.Whole {
			records = append(records, versionedRecord{record: record, before: nextVersion, after: nextVersion})
			continue
		}
		before, err := r.Version(record.Before)
		if err != nil {
			return nil, err
		}
		nextVersion = before // for the key records that precede this record

		result, isKnown := history.TableAt(record.Index)
		if !isKnown {
			continue
		}
		after, err := r.Version(result)
		if err != nil {
			return nil, err
		}
		records = append(records, versionedRecord{record: record, before: before, after: after})
	}
	slices.Reverse(records)
	return records, nil
}

// Undo returns what the undo of the restore does to a key. In items, Wanted is the key before the restore, and Base the key after it.
func (c *LaterChanges) Undo(key []byte, items Items, now time.Time) Outcome {
	versions := keyVersions{
		beforeRestore: items.Wanted.At(now),
		afterRestore:  items.Base.At(now),
		current:       items.Current.At(now),
	}
	return undoRestore(versions, c.changesOfKey(key), now)
}

// changesOfKey returns the changes of a key, oldest first.
func (c *LaterChanges) changesOfKey(key []byte) []keyChange {
	positions := slices.Concat(c.keyRecords[string(key)], c.tableRecords)
	slices.Sort(positions)

	var changes []keyChange
	for _, position := range positions {
		change := c.records[position].changeOfKey(key)
		if change.record.Whole && change.alteredValues().isEmpty() {
			continue // The table record concerns only other keys.
		}
		change.isIgnored = c.isIgnored != nil && c.isIgnored(*change.record)
		changes = append(changes, change)
	}
	return changes
}

// changeOfKey returns the item of a key before and after the record.
func (v versionedRecord) changeOfKey(key []byte) keyChange {
	change := keyChange{record: v.record, isNetwork: v.after.isCIDR()}
	if v.record.Whole {
		change.before = v.before.Item(key)
		change.after = v.after.Item(key)
	} else {
		change.before = v.before.withImportedRule(key, v.record.OldItem())
		change.after = v.after.withImportedRule(key, v.record.NewItem())
	}
	return change
}
