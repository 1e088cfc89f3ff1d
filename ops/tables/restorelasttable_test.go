package tables_test

import (
	"bytes"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestLoadSnapshot_LastTable ensures that restoring all tables from an older file keeps a last table, without which Postfix defers mail.
func TestLoadSnapshot_LastTable(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		wantExists := map[string]bool{"last_relay_recipient": true, "last_login": false}
		s := newRestoreSite(t)
		s.write(fsm.WayServer, "recipients", "k", "old")
		s.save()
		for name := range wantExists {
			execute(t, s.Node, &tables.AlterTable{Command: &fsm.Create{Table: name, Type: dict.TypeHash}})
		}

		execute(t, s.Node, &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup.Bytes())})

		for name, want := range wantExists {
			if _, exists := s.Node.FSM().State().Table(name); exists != want {
				t.Errorf("table %s exists: got %v, want %v", name, exists, want)
			}
		}
	})
}
