package threeway

// This file lists the changes of one key since a table was restored from a backup. Undoing the restore must preserve them.
//
// Suppose that the key info@example.com has the value ann after the restore, and is then changed three times:
//
//	position   command           what the history records
//	0          put bob           an entry record: the key, the old value ann, and the new value bob
//	1          import a file     a table record: the whole table as it was before the import
//	2          delete            an entry record: the key, the old value eve, and no new value
//
// changesOfKey then returns ann -> bob, bob -> eve, and eve -> none.
//
// Entry records are indexed by key. A table record does not say which keys have changed, and a list of them could be larger than the
// table. So the second change is found by looking up the key in the tables before and after the import.

import (
	"cmp"
	"slices"

	"postraft/fsm"
)

// bytesPerRecord estimates the memory that LaterChanges need for one record.
const bytesPerRecord = 150

// A History is what has happened to one table since a restore.
type History struct {
	Records []fsm.Record // oldest first; some may have been evicted
	Current *fsm.Table   // the table after the last record

	// TableAt returns the table as it was after a Raft log entry. isKnown is false if the records to rebuild it have been evicted.
	TableAt func(index uint64) (table *fsm.Table, isKnown bool)

	// IgnoredWays lists the kinds of change that Undo need not preserve, because the caller does so. An example is fsm.WayServer, an
	// import from an SQL server.
	IgnoredWays []fsm.Way
}

// LaterChanges is a History that is indexed for lookups by key.
type LaterChanges struct {
	entryRecords map[string][]entryRecord // by key
	tableRecords []tableRecord
	ignoredWays  []fsm.Way
}

// An entryRecord is a change of one key.
type entryRecord struct {
	record   *fsm.Record
	position int // in History.Records

	// lastImport is a version of the table with the imported rules that were in effect at the time of the record; see entryRecord.change.
	lastImport Version
}

// A tableRecord is a change that has replaced the whole table.
type tableRecord struct {
	record   *fsm.Record
	position int // in History.Records
	before   Version
	after    Version
}

// LaterChanges indexes a history. It fails only if that would exceed the memory limit of the Reader.
func (r *Reader) LaterChanges(history History) (*LaterChanges, error) {
	if err := r.memory.Reserve(int64(len(history.Records)) * bytesPerRecord); err != nil {
		return nil, err
	}
	entryRecords, err := r.entryRecordsByKey(history)
	if err != nil {
		return nil, err
	}
	tableRecords, err := r.tableRecords(history)
	if err != nil {
		return nil, err
	}
	return &LaterChanges{entryRecords: entryRecords, tableRecords: tableRecords, ignoredWays: history.IgnoredWays}, nil
}

// entryRecordsByKey walks from the current table back in time, because a table record stores only the table before it.
func (r *Reader) entryRecordsByKey(history History) (map[string][]entryRecord, error) {
	version, err := r.Version(history.Current)
	if err != nil {
		return nil, err
	}
	byKey := map[string][]entryRecord{}
	for position := range slices.Backward(history.Records) {
		record := &history.Records[position]
		if isTableRecord(record) {
			version, err = r.Version(record.Before)
			if err != nil {
				return nil, err
			}
			continue
		}
		key := string(record.Key)
		byKey[key] = append(byKey[key], entryRecord{record: record, position: position, lastImport: version})
	}
	return byKey, nil
}

// tableRecords returns the table records of a history. It skips a record if the table after it is no longer known.
func (r *Reader) tableRecords(history History) ([]tableRecord, error) {
	var records []tableRecord
	for position := range history.Records {
		record := &history.Records[position]
		if !isTableRecord(record) {
			continue
		}
		tableAfter, isKnown := history.TableAt(record.Index)
		if !isKnown {
			continue
		}
		before, err := r.Version(record.Before)
		if err != nil {
			return nil, err
		}
		after, err := r.Version(tableAfter)
		if err != nil {
			return nil, err
		}
		records = append(records, tableRecord{record: record, position: position, before: before, after: after})
	}
	return records, nil
}

func isTableRecord(record *fsm.Record) bool {
	return record.Whole
}

// changesOfKey returns the changes of a key, oldest first.
func (c *LaterChanges) changesOfKey(key []byte) []keyChange {
	var changes []keyChange
	for _, record := range c.entryRecords[string(key)] {
		changes = append(changes, record.change(key))
	}
	for _, record := range c.tableRecords {
		change := record.change(key)
		if !change.changedValues().isEmpty() {
			changes = append(changes, change)
		}
	}
	slices.SortFunc(changes, func(a, b keyChange) int { return cmp.Compare(a.position, b.position) })
	return changes
}

// change returns the old and the new value of the key.
//
// In a table of networks (cidr), a record omits the imported rules. If the rule "10.0.0.0/8 REJECT" was imported and then overridden by
// a put of OK, the record says none -> OK, and change returns REJECT -> OK.
func (e entryRecord) change(key []byte) keyChange {
	before := e.lastImport.withImportedRule(key, e.record.OldItem())
	after := e.lastImport.withImportedRule(key, e.record.NewItem())
	return newKeyChange(e.record, e.position, before, after)
}

// change returns the old and the new value of a key. They are equal for most keys.
func (t tableRecord) change(key []byte) keyChange {
	return newKeyChange(t.record, t.position, t.before.Item(key), t.after.Item(key))
}
