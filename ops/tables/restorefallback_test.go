package tables_test

import (
	"bytes"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestLoadSnapshot_FallbackCopy ensures that a restore replaces the entries of a fallback copy only if the operator names that table.
func TestLoadSnapshot_FallbackCopy(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const name = "fallback.alias.3f9c01"
		s := newRestoreSite(t)
		s.write(fsm.WayServer, name, "k", "old")
		s.save()
		s.write(fsm.WayServer, name, "k", "new")

		execute(t, s.Node, &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup.Bytes())})
		s.want(name, "k", "new")

		execute(t, s.Node, &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup.Bytes()), Tables: []string{name}})
		s.want(name, "k", "old")
	})
}
