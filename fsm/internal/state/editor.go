package state

// Lookups read a State without a lock, so a State never changes. This file makes the next State by copy-on-write.
//
// Invariant: an Editor writes only to a map that no State has. It clones the map at its first change, and again after each call of State.

import (
	"iter"
	"maps"

	"postraft/fsm/internal/table"
)

// An Editor makes the next State by replacing tables. Only one goroutine may use it.
type Editor struct {
	original *State
	tables   map[string]*table.Table
	ownsMap  bool // no State has the map
}

// Edit returns an Editor that starts with the tables of s.
func Edit(s *State) Editor {
	return Editor{original: s, tables: s.tables}
}

// Table returns a table, nil if it does not exist.
func (e *Editor) Table(name string) *table.Table { return e.tables[name] }

// Names yields the names of all tables, in no particular order.
func (e *Editor) Names() iter.Seq[string] { return maps.Keys(e.tables) }

// Store puts a table in place, or removes it if t is nil.
func (e *Editor) Store(name string, t *table.Table) {
	if !e.ownsMap {
		e.tables = maps.Clone(e.tables)
		e.ownsMap = true
	}
	if t == nil {
		delete(e.tables, name)
	} else {
		e.tables[name] = t
	}
}

// State returns the tables as they are after a log entry. Later changes do not affect the result.
func (e *Editor) State(index, term uint64) *State {
	e.ownsMap = false
	return InheritTail(New(index, term, e.tables), e.original)
}
