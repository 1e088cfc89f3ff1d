package service

import (
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/tables"
)

// History returns the previous versions of a table and, if key is not empty, the changes of that key.
func (s *Session) History(table string, key []byte) (tables.History, error) {
	if err := s.requireTableOrKey(table, key); err != nil {
		return tables.History{}, err
	}
	return s.node.History(table, key)
}

// Changes returns the changes that match a filter and that the caller may read, newest first.
func (s *Session) Changes(filter tables.Filter) ([]fsm.TableRecord, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	if filter.Table != "" {
		if err := s.requireTableOrKey(filter.Table, filter.Key); err != nil {
			return nil, err
		}
	}
	return s.node.Changes(filter, s.rights.CanSeeTable)
}

// requireTableOrKey returns an error unless the caller may read a table and, if it is not empty, the key.
func (s *Session) requireTableOrKey(table string, key []byte) error {
	if err := s.rights.RequireReadable(table); err != nil {
		return err
	}
	if len(key) == 0 {
		return nil
	}
	return s.RequireKey(table, key)
}

// LastChange returns the newest change of an entry. It is the zero Event if the history may lack that
// change, or if the caller may not read the entry.
func (s *Session) LastChange(table string, key []byte) tables.Event {
	if !s.rights.CanSeeKey(table, key) {
		return tables.Event{}
	}
	return s.node.LastChange(tables.Explanation{Table: table, Asked: string(key)})
}

// RecordsAt returns the records of the change at a raft index that the caller may read, without the
// writes of Postfix's caches. If there are none, the error has the kind api.NotFound.
func (s *Session) RecordsAt(index uint64) ([]fsm.TableRecord, error) {
	state := s.node.FSM().State()
	history := s.node.FSM().History()
	var visible []fsm.TableRecord
	for _, table := range history.Names() {
		if !s.rights.CanSeeTable(table) {
			continue
		}
		records, _ := history.Records(state, table)
		for i := range slices.Backward(records) {
			record := &records[i]
			if record.Index < index {
				break
			}
			if record.Index == index && !record.ByCache() && (record.Whole || s.rights.CanSeeKey(table, record.Key)) {
				visible = append(visible, record.In(table))
			}
		}
	}
	if len(visible) == 0 {
		return nil, api.Errorf(api.NotFound, "this relay's history has no such change")
	}
	return visible, nil
}

// ExpandRecord yields the changes of the caller's entries that a record for a whole table stands for,
// in no particular order. It yields nothing if the history no longer knows them.
func (s *Session) ExpandRecord(record fsm.TableRecord) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		if !s.rights.CanSeeTable(record.Table) {
			return
		}
		for change := range wholeTableChanges(s.node.FSM(), record, s.node.Owner(record.Table)) {
			if !yield(change) {
				return
			}
		}
	}
}

// wholeTableChanges yields the difference between a table before and after the change in a record, for the keys that owns accepts.
//
// Reconstructing the table as of the record would mean undoing every later change, which takes 0.3 s for
// 100,000 of them. Instead, for each key that was changed later, the first such change supplies the value
// that the record left. All other keys are compared with a recent version, which is cheap to get.
func wholeTableChanges(machine *fsm.FSM, record fsm.TableRecord, owns func(key []byte) bool) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		state := machine.State()
		laterRecords, completeSince := machine.History().Since(state, record.Table, record.Index)
		if completeSince > record.Index {
			laterRecords = nil
		}

		changedLater := map[string]bool{}
		recentIndex := record.Index
		for _, later := range laterRecords {
			if later.Whole {
				break
			}
			recentIndex = later.Index
			if !owns(later.Key) || changedLater[string(later.Key)] {
				continue
			}
			changedLater[string(later.Key)] = true
			change := fsm.NewChange(later.Key, record.Before.Item(later.Key), later.OldItem())
			if !change.IsEmpty() && !yield(change) {
				return
			}
		}

		recent, known := machine.History().At(state, record.Table, recentIndex)
		if !known {
			return
		}
		for change := range fsm.DiffItems(record.Before, recent) {
			if owns(change.Key) && !changedLater[string(change.Key)] && !yield(change) {
				return
			}
		}
	}
}

// TokenChanges returns the changes of the tokens that the caller may list, newest first. The key of a record is
// the name of the token, and its operation is "put", "edit" or "delete". It has no values, because those contain the token's hash.
func (s *Session) TokenChanges() []fsm.TableRecord {
	if s.Require(auth.ManageTokens, "") != nil {
		return nil
	}
	var changes []fsm.TableRecord
	records, _ := s.node.FSM().History().Records(s.node.FSM().State(), dict.TokenTable)
	for _, record := range slices.Backward(records) {
		stored := record.New
		if stored == nil {
			stored = record.Old
		}
		if record.Whole || !s.rights.MayRevoke(stored) {
			continue
		}
		change := record.In(dict.TokenTable)
		if record.Old != nil && record.New != nil {
			change.Op = "edit"
		}
		change.Record = &fsm.Record{Index: record.Index, Time: record.Time, Origin: record.Origin, Change: fsm.Change{Key: record.Key}}
		changes = append(changes, change)
	}
	return changes
}
