package service

// This file reads the history of the tables from the local replica. A caller sees only the changes of the tables and keys that it may read.

import (
	"postraft/fsm"
	"postraft/ops/service/auth"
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
