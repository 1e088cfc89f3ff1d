package threeway

// The undo of a restore must keep later changes, such as a put of ann@example.com on the next day. This file finds the later changes of one
// key in the history of its table, which has two kinds of record:
//
//	kind           made by                  holds
//	key record     a put, a delete, a ban   one key, with its old and new item
//	table record   a large import, a drop   the previous version of the table
//
// Key records are indexed by key. Listing the keys that a table record has changed could take more memory than the table, so a key is
// looked up in the versions before and after each table record instead.

import (
	"cmp"
	"slices"

	"postraft/fsm"
)

// A History is the input from which LaterChanges are built.
type History struct {
	Records []fsm.Record // since the restore, oldest first; there may be gaps
	Current *fsm.Table

	// TableAt returns the table as it was after a log entry. isKnown is false if a gap in the history hides it.
	TableAt func(index uint64) (table *fsm.Table, isKnown bool)

	// AlreadyMerged lists the ways of change whose effect the caller has merged into the KeyVersions, such as the syncs from a database.
	// The undo does not count them as writes.
	AlreadyMerged []fsm.Way
}

// LaterChanges are the changes of one table since a restore.
type LaterChanges struct {
	keyRecords    map[string][]keyRecord // by key
	tableRecords  []tableRecord
	alreadyMerged []fsm.Way
}

type keyRecord struct {
	*fsm.Record
	position int // in History.Records

	// The items in the record lack the rule that the imported text of a cidr table has for the key. This version supplies that text.
	text Version
}

type tableRecord struct {
	*fsm.Record
	position      int // in History.Records
	before, after Version
}

// bytesPerRecord estimates the memory that LaterChanges take for one record.
const bytesPerRecord = 150

// LaterChanges indexes the records of a history. It omits a table record whose result is unknown, and fails only for lack of memory.
func (r *Reader) LaterChanges(history History) (*LaterChanges, error) {
	if err := r.memory.Reserve(int64(len(history.Records)) * bytesPerRecord); err != nil {
		return nil, err
	}
	changes := &LaterChanges{keyRecords: map[string][]keyRecord{}, alreadyMerged: history.AlreadyMerged}

	// The history stores only previous versions, so the loop starts at the current table and walks back in time.
	version, err := r.Version(history.Current)
	if err != nil {
		return nil, err
	}
	for position := range slices.Backward(history.Records) {
		record := &history.Records[position]
		isKeyRecord := !record.Whole
		if isKeyRecord {
			key := string(record.Key)
			changes.keyRecords[key] = append(changes.keyRecords[key], keyRecord{Record: record, position: position, text: version})
			continue
		}

		version, err = r.Version(record.Before)
		if err != nil {
			return nil, err
		}
		result, isKnown := history.TableAt(record.Index)
		if !isKnown {
			continue
		}
		after, err := r.Version(result)
		if err != nil {
			return nil, err
		}
		changes.tableRecords = append(changes.tableRecords, tableRecord{Record: record, position: position, before: version, after: after})
	}
	return changes, nil
}

// changesOfKey returns the changes of a key, oldest first.
func (c *LaterChanges) changesOfKey(key []byte) []keyChange {
	var changes []keyChange
	for _, record := range c.keyRecords[string(key)] {
		before := record.text.withImportedRule(key, record.OldItem())
		after := record.text.withImportedRule(key, record.NewItem())
		changes = append(changes, newKeyChange(record.Record, record.position, before, after))
	}
	for _, record := range c.tableRecords {
		change := newKeyChange(record.Record, record.position, record.before.Item(key), record.after.Item(key))
		if !change.changedValues().isEmpty() {
			changes = append(changes, change)
		}
	}
	slices.SortFunc(changes, func(a, b keyChange) int { return cmp.Compare(a.position, b.position) })
	return changes
}
