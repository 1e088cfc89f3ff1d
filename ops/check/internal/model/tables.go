package model

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/route"
)

// Tables returns a raft table by name, or nil if it does not exist.
type Tables func(name string) *fsm.Table

// Overlay returns the tables with some of them replaced.
func Overlay(tables Tables, replaced map[string]*fsm.Table) Tables {
	return func(name string) *fsm.Table {
		if table, isReplaced := replaced[name]; isReplaced {
			return table
		}
		return tables(name)
	}
}

// LookupRaft answers a query from a raft table, which is nil if it does not exist.
func LookupRaft(table *fsm.Table, query route.Query) (route.Answer, error) {
	if table == nil {
		return route.Answer{}, dict.ErrNoTable
	}
	if !dict.IsPattern(table.Type) {
		value, found := table.Get(dict.AppendFoldAs(nil, []byte(query.Key), table.Settings.NoUTF8))
		return route.Answer{Found: found, Value: string(value)}, nil
	}

	if query.Partial {
		return route.Answer{Skipped: true}, nil
	}
	var flags dict.Flags
	if query.NoRegSub {
		flags = dict.NoRegSub
	}
	match, err := table.Match([]byte(query.Key), flags)
	return route.Answer{Found: match.Found, Value: string(match.Value)}, err
}

// MatchingLine returns the line of the first rule in a pattern table that matches a key, or 0.
func MatchingLine(table *fsm.Table, key string) int {
	match, err := table.Match([]byte(key), 0)
	if err != nil || !match.Found {
		return 0
	}
	return match.Line
}

// EmptyTable returns a hash table without entries.
func EmptyTable() *fsm.Table {
	return fsm.DraftTable(&packed.Table{}, dict.TypeHash, dict.Settings{})
}
