package helpdesk

import (
	"context"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// The history has a record for each entry that a change has written. A large change, such as an import, has one record for the whole
// table instead, whose entries are found by comparing two versions.
//
// A caller may be restricted to the keys of some domains. Rights.CanSeeKey tests that for a single key. Node.Owner returns the same test
// of the domain with a cache, for the many keys of a whole table; it leaves the right to see the table to Rights.CanSeeTable.

// RecordsAt returns the records of the change at a raft index that the caller may read, without the
// writes of Postfix's caches. If there are none, the error has the kind api.NotFound.
func (d *Desk) RecordsAt(index uint64) ([]fsm.TableRecord, error) {
	state := d.node.FSM().State()
	history := d.node.FSM().History()
	var visible []fsm.TableRecord
	for _, table := range history.Names() {
		if !d.rights.CanSeeTable(table) || d.node.HidesPast(table, index) {
			continue
		}
		records, _ := history.Records(state, table)
		for i := range slices.Backward(records) {
			record := &records[i]
			if record.Index < index {
				break
			}
			if record.Index == index && !record.ByCache() && (record.Whole || d.rights.CanSeeKey(table, record.Key)) {
				visible = append(visible, record.In(table))
			}
		}
	}
	if len(visible) == 0 {
		return nil, api.Errorf(api.NotFound, "this relay's history has no such change")
	}
	return visible, nil
}

// earlierItems implements people.Directory.EarlierItems.
func (d *Desk) earlierItems(at api.Place) []dict.Item {
	newestFirst, err := d.Changes(tables.Filter{Table: at.Table, Key: []byte(at.Key), NoCaches: true, Limit: maxSearchedRecords})
	if err != nil {
		return nil // For example, the caller may not read the history of this key.
	}
	var items []dict.Item
	for _, record := range newestFirst {
		items = append(items, record.OldItem())
	}
	return items
}

// PastChange prepares the records of one change, as RecordsAt returns them, for the question whether it was an arrival, a departure or a
// change of name. The result has no entries for a change that can be none of them, such as an import or an undo.
func (d *Desk) PastChange(ctx context.Context, records []fsm.TableRecord) people.PastChange {
	isOtherKind := func(record fsm.TableRecord) bool {
		return record.Way != fsm.WayCommand || record.Together == 0 || record.Whole
	}
	if len(records) > maxDraftEntries || slices.ContainsFunc(records, isOtherKind) {
		return people.PastChange{}
	}
	return d.pastChangeOf(ctx, records)
}

// UndoneChange is PastChange for the change that an undo has reverted. The result has no entries if the records are not those of an undo.
func (d *Desk) UndoneChange(ctx context.Context, records []fsm.TableRecord) people.PastChange {
	isOtherKind := func(record fsm.TableRecord) bool { return record.Way != fsm.WayUndo || record.Whole }
	if len(records) > maxDraftEntries || slices.ContainsFunc(records, isOtherKind) {
		return people.PastChange{}
	}
	change := d.pastChangeOf(ctx, records)
	for i, entry := range change.Entries {
		change.Entries[i].Before = entry.After
		change.Entries[i].After = entry.Before
	}
	return change
}

func (d *Desk) pastChangeOf(ctx context.Context, records []fsm.TableRecord) people.PastChange {
	roles := d.Roles(ctx)
	change := people.PastChange{MayBeIncomplete: d.rights.IsRestricted()}
	byTable := map[string]people.ChangedEntry{} // with only the fields that describe the table
	for _, record := range records {
		entry, isKnown := byTable[record.Table]
		if !isKnown {
			entry = people.ChangedEntry{MainUse: roles.Of(record.Table), Uses: d.UsesOf(ctx, record.Table)}
			byTable[record.Table] = entry
		}
		entry.Key = string(record.Key)
		entry.Before = record.OldItem()
		entry.After = record.NewItem()
		change.Entries = append(change.Entries, entry)
	}
	return change
}

// WithoutEqualTables returns the records of a change, except for those of tables that a restore has left as they were.
func (d *Desk) WithoutEqualTables(records []fsm.TableRecord) []fsm.TableRecord {
	return slices.DeleteFunc(slices.Clone(records), d.node.RestoresEqualTable)
}

// ExpandRecord yields the changes of the caller's entries that a record for a whole table stands for,
// in no particular order. It yields nothing if the history no longer knows them.
func (d *Desk) ExpandRecord(record fsm.TableRecord) iter.Seq[fsm.Change] {
	if !d.rights.CanSeeTable(record.Table) {
		return changeset.None
	}
	return d.node.ExpandTableRecord(record, d.node.Owner(record.Table), fsm.DiffItems)
}
