package service

import (
	"postraft/dict"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/helpdesk/listing"
)

// Select returns the caller's entries that match a filter in the current version of a table.
func (s *Session) Select(name string, filter listing.Filter) (listing.Selection, error) {
	if err := s.Require(auth.ReadTable, name); err != nil {
		return listing.Selection{}, err
	}
	state, err := s.node.State()
	if err != nil {
		return listing.Selection{}, err
	}
	table, exists := state.Table(name)
	if !exists {
		return listing.Selection{}, tableNotFound(name)
	}
	return listing.Select(s.node, name, table, filter), nil
}

// ItemsAt returns a function that looks up the caller's items in a table as it was at a raft index. ok is false if the history
// does not have that version.
func (s *Session) ItemsAt(name string, index uint64) (lookUp func(key []byte) dict.Item, ok bool) {
	state := s.node.FSM().State()
	table, known := s.node.FSM().History().At(state, name, index)
	if !known || table == nil || index == 0 || index > state.Index {
		return nil, false
	}
	return func(key []byte) dict.Item {
		if !s.rights.CanSeeKey(name, key) {
			return dict.Item{}
		}
		return table.Item(key)
	}, true
}

// IsDeployed reports whether "postraft apply" has deployed a table from a file, which usually comes from git.
func (s *Session) IsDeployed(name string) bool {
	table, exists := s.node.FSM().State().Table(name)
	return exists && s.rights.CanSeeTable(name) && table.Base() != nil
}

// Settings returns the settings of a table. They are zero if it does not exist, or if the caller may not read it.
func (s *Session) Settings(name string) dict.Settings {
	if !s.rights.CanSeeTable(name) {
		return dict.Settings{}
	}
	return s.node.SettingsOf(name)
}
