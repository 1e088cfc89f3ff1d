package helpdesk

import (
	"bytes"
	"context"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// maxCheckedUndoEntries is the size of the largest change whose undo is checked. A larger one is not about one person.
const maxCheckedUndoEntries = 1000

// CheckUndo returns an error if later changes keep an undo from giving people the mail that they had; see people.PlannedUndo. index is
// the raft index of the change to undo, and dryRun the result of the undo. The entries of an import are independent, and are not checked.
func (d *Desk) CheckUndo(ctx context.Context, index uint64, dryRun service.Result) error {
	if err := d.Require(auth.WriteSomething, ""); err != nil {
		return err
	}
	records, err := d.RecordsAt(index)
	if err != nil {
		return err
	}
	isImported := func(record fsm.TableRecord) bool {
		return record.Whole || record.Way != fsm.WayCommand && record.Way != fsm.WayUndo
	}
	if len(records) > maxCheckedUndoEntries || slices.ContainsFunc(records, isImported) {
		return nil
	}

	undo := people.PlannedUndo{
		BeforeChange: d.tablesAt(index - 1),
		AfterChange:  d.tablesAt(index),
		Draft:        people.Draft{},
		Now:          d.Now(),
	}
	undo.LaterChanges, err = d.changesAfter(index)
	if err != nil {
		return err
	}
	for _, record := range records {
		undo.Keys = append(undo.Keys, string(record.Key))
	}
	for table, layer := range dryRun.Preview {
		at := api.Place{Table: table, Key: string(layer.Key)}
		item, isDrafted := undo.Draft[at]
		if !isDrafted {
			item = d.Item(table, layer.Key)
		}
		undo.Draft[at] = WithLayer(item, layer)
	}
	return d.WithPeople(ctx, undo.Check)
}

// AmenderFor returns the tables.Amender for the undo of the whole change at a raft index; see people.Directory.AmenderFor.
func (d *Desk) AmenderFor(ctx context.Context, index uint64) (tables.Amender, error) {
	if err := d.Require(auth.WriteSomething, ""); err != nil {
		return nil, err
	}
	records, err := d.RecordsAt(index)
	if err != nil {
		return people.AmendDeparture, nil // The undo itself says why the history lacks the change.
	}
	changesForward := func(record fsm.TableRecord) bool { return !record.Whole && people.IsDepartureForward(record.OldItem()) }
	if len(records) > maxCheckedUndoEntries || !slices.ContainsFunc(records, changesForward) {
		return people.AmendDeparture, nil
	}
	change := d.PastChange(ctx, records)
	var amend tables.Amender
	err = d.WithPeople(ctx, func(directory *people.Directory) error {
		amend = directory.AmenderFor(change, d.tablesAt(index))
		return nil
	})
	return amend, err
}

// changesAfter returns the people.PlannedUndo.LaterChanges for a raft index.
func (d *Desk) changesAfter(index uint64) (func(address string) []people.LaterChange, error) {
	newestFirst, err := d.Changes(tables.Filter{NoCaches: true})
	if err != nil {
		return nil, err
	}
	recordsByKey := map[string][]fsm.TableRecord{}
	for _, record := range newestFirst {
		changesPermanent := !bytes.Equal(record.OldItem().Permanent.Value, record.NewItem().Permanent.Value)
		if record.Index > index && changesPermanent {
			recordsByKey[string(record.Key)] = append(recordsByKey[string(record.Key)], record)
		}
	}
	return func(address string) []people.LaterChange {
		var changes []people.LaterChange
		for _, record := range recordsByKey[address] {
			changes = append(changes, people.LaterChange{
				Before:   d.tablesAt(record.Index - 1),
				After:    d.tablesAt(record.Index),
				IsDirect: record.Way == fsm.WayCommand,
			})
		}
		return changes[:min(len(changes), maxSearchedRecords)]
	}, nil
}

// tablesAt returns the tables as they were at a raft index. An entry that the caller may not see, or whose table the history cannot
// rebuild, counts as unchanged.
func (d *Desk) tablesAt(index uint64) people.PastTables {
	lookUps := map[string]func(key []byte) dict.Item{} // by table, because rebuilding one takes time
	return func(table, key string, stored dict.Item) dict.Item {
		lookUp, isCached := lookUps[table]
		if !isCached {
			lookUp, _ = d.ItemsAt(table, index)
			lookUps[table] = lookUp
		}
		if lookUp == nil || !d.rights.CanSeeKey(table, []byte(key)) {
			return stored
		}
		return lookUp([]byte(key))
	}
}
