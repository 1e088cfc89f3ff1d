// Package commit sends a change of tables to the state machine, atomically and on the condition that what it was computed from is
// unchanged.
//
// The caller describes the Change once, and knows nothing about commands or releases. Change.Send then takes three steps:
//
//  1. It chooses the simplest form of command that has the same effect (form.go).
//  2. It encodes the tables for that form (parts.go and stagecommit.go).
//  3. It sends them in chunks, which the state machine keeps aside until one final command applies them (stage.go).
package commit

import (
	"iter"
	"time"

	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// A Change is what one commit does.
type Change struct {
	Log    Log
	Memory *budget.Reservation // limits the encoding; nil means no limit

	State *fsm.State // from which the change was computed
	Now   time.Time  // temporary values that have expired by then are not restored
	Way   fsm.Way    // the label in the history

	Tables       []*Table
	Dependencies Dependencies
	Bases        map[string]*fsm.Base // to store, by table name

	// Command, unless nil, is sent instead of Tables. It is for changes that are not about entries, such as a rename.
	Command fsm.Body

	DropsOthers bool // every table that is not in Tables is dropped
	Forced      bool // the state machine does not enforce max-removal
	IsContended bool // an earlier attempt has met another writer

	// OnRelease, unless nil, is called once the change can no longer conflict. The caller should then drop its references to a large
	// upload, so that the memory is freed while the upload is sent.
	OnRelease func()
}

// table returns a table before the change, or nil if it does not exist.
func (c *Change) table(name string) *fsm.Table {
	table, _ := c.State.Table(name)
	return table
}

// A Table is what the commit sends for one table. The state machine first carries out Action, and then stores Writes.
//
//	Action                                    takes its entries from   Writes holds
//	ActionEdit                                nowhere                  all keys that are written
//	ActionImport, ActionText, ActionRestore   After                    the items that are written on top, such as notes
//	ActionMerge                               Merged                   the same
//	ActionDrop                                nowhere                  nothing
type Table struct {
	Name   string
	Action fsm.Action
	Writes iter.Seq[fsm.Change] // ascending by key; it is iterated several times
	Merged *packed.Table

	Before *fsm.Table // nil if the table does not exist
	After  *fsm.Table // nil if there will be no table; an edit may leave it nil too

	// IsBlind is true for an edit of one value that says nothing about its note or expiry. It is sent without a condition, so
	// concurrent writers of that key do not conflict.
	IsBlind bool

	// WritesAllChanges is true for an edit whose Writes are exactly the difference between Before and After.
	WritesAllChanges bool

	IsBulk bool // Writes has many thousands of keys
}

// Result returns the table after the change, or nil if there will be none. It builds the result of an edit if necessary.
func (t *Table) Result() *fsm.Table {
	if t.After != nil || t.Action != fsm.ActionEdit {
		return t.After
	}
	editor := t.Before.EditSorted()
	for change := range t.Writes {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// HasWork reports whether the commit has anything to do for the table. That includes writing an entry of a cache again to renew it.
func (t *Table) HasWork() bool {
	return t.Action != fsm.ActionEdit || changeset.HasAny(t.Writes)
}

// A Dependency says which parts of one table must be unchanged at the commit, besides the keys that are written.
type Dependency struct {
	WholeTable bool     // everything, including whether the table exists; the other fields then do not matter
	Permanent  bool     // all permanent values
	Base       bool     // the fsm.Base, if the table has one
	Text       bool     // the imported rules of a pattern table; a network that "put" or "ban" has added is a key instead
	Keys       [][]byte // the items of these keys
}

// Dependencies has a Dependency by table name.
type Dependencies map[string]*Dependency

// On returns the dependency on a table, for reading or widening it.
func (d Dependencies) On(name string) *Dependency {
	if d[name] == nil {
		d[name] = &Dependency{}
	}
	return d[name]
}
