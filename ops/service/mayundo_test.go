package service

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// undoCallers returns callers with different rights, by name.
func undoCallers() map[string]auth.Caller {
	return map[string]auth.Caller{
		"operator": auth.Operator(),
		"viewer":   auth.Holder(api.Token{Name: "viewer"}),
		"aliases":  auth.Holder(api.Token{Name: "aliases", Write: true, Tables: []string{"aliases"}}),
		"tenant":   auth.Holder(api.Token{Name: "tenant", Write: true, Domains: []string{"own.test"}}),
	}
}

// largeImport replaces a table with so many entries of own.test that the history has one record for the whole table.
func largeImport(table string) *tables.ImportTable {
	var keysAndValues []string
	for i := range 2000 {
		keysAndValues = append(keysAndValues, fmt.Sprintf("user%04d@own.test", i), "new@own.test")
	}
	return &tables.ImportTable{Table: table, Options: tables.ImportOptions{Force: true}, Entries: opstest.Pairs(keysAndValues...)}
}

// TestMayUndo ensures that a caller may undo a change only with the right to revert all of it, including what the caller cannot see.
func TestMayUndo(t *testing.T) {
	put := func(table, key string) *tables.WriteEntry {
		return &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte("new@own.test")}
	}
	putTemporary := func(table, key string) *tables.WriteEntry {
		op := put(table, key)
		op.Details.Expires = time.Now().Add(time.Hour)
		return op
	}
	batch := func(places ...api.Place) *tables.EditEntries {
		op := &tables.EditEntries{}
		for _, place := range places {
			op.Edits = append(op.Edits, tables.Edit{Table: place.Table, Key: []byte(place.Key), Value: []byte("new@own.test")})
		}
		return op
	}
	ann := api.Place{Table: "aliases", Key: "ann@own.test"}

	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		s := New(Config{Node: node.Node, Sources: guardedSite{}, Relays: guardedSite{}})
		for _, test := range []struct {
			name    string
			change  tables.Operation
			allowed []string // keys of undoCallers
		}{
			{
				name:    "an entry",
				change:  put("aliases", "ann@own.test"),
				allowed: []string{"operator", "aliases", "tenant"},
			},
			{
				name:    "an entry whose old value is a command",
				change:  put("aliases", "pipe@own.test"),
				allowed: []string{"operator", "aliases"},
			},
			{
				name:    "a batch in one domain",
				change:  batch(ann, api.Place{Table: "aliases", Key: "bob@own.test"}),
				allowed: []string{"operator", "aliases", "tenant"},
			},
			{
				name:    "a batch in two domains",
				change:  batch(ann, api.Place{Table: "aliases", Key: "bob@own.test"}, api.Place{Table: "aliases", Key: "eve@other.test"}),
				allowed: []string{"operator", "aliases"},
			},
			{
				name:    "a batch in two tables",
				change:  batch(ann, api.Place{Table: "aliases", Key: "bob@own.test"}, api.Place{Table: "lists", Key: "all@own.test"}),
				allowed: []string{"operator", "tenant"},
			},
			{
				name:   "a permanent value in a synchronized table",
				change: put("synced", "ann@own.test"),
			},
			{
				name:   "a batch in a synchronized table",
				change: batch(api.Place{Table: "synced", Key: "ann@own.test"}, api.Place{Table: "synced", Key: "bob@own.test"}),
			},
			{
				name:    "a temporary value in a synchronized table",
				change:  putTemporary("synced", "ann@own.test"),
				allowed: []string{"operator", "tenant"},
			},
			{
				name:    "a large import that deletes an entry of another domain",
				change:  largeImport("aliases"),
				allowed: []string{"operator", "aliases"},
			},
			{
				name:   "a large import into a synchronized table",
				change: largeImport("synced"),
			},
		} {
			for _, table := range []string{"aliases", "lists", "synced"} {
				opstest.Import(t, node, table, opstest.Pairs("eve@other.test", "old@other.test", "pipe@own.test", "|/bin/true"))
			}
			opstest.Execute(t, node, test.change)
			index := node.FSM().State().Index
			for name, caller := range undoCallers() {
				session := s.Session(caller)
				records := visibleRecords(t, session, index)
				mayUndo := len(records) > 0 && session.MayUndo(t.Context(), records)
				if mayUndo != slices.Contains(test.allowed, name) {
					t.Errorf("%s: MayUndo is %t for %s, who sees %d records", test.name, mayUndo, name, len(records))
				}
			}
		}
	})
}

// visibleRecords returns the records of the change at a Raft index that a caller can read.
func visibleRecords(t *testing.T, session *Session, index uint64) []fsm.TableRecord {
	t.Helper()
	records, err := session.Changes(tables.Filter{})
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(records, func(record fsm.TableRecord) bool { return record.Index != index })
}
