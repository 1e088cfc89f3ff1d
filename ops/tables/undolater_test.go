package tables_test

// These tests check which later changes the undo of a restore keeps, and how it reports them. Each test saves a snapshot, changes the
// table, restores the snapshot, changes the table again, and undoes the restore.
//
// A restoreSite is one node, whose method run changes the table "t". Steps are separated by "; ", and imported lines by commas:
//
//	import cidr 10.0.0.1 OK,10.0.0.2 OK   replaces the table with two rules
//	put a 1; delete a                     writes the key a, and deletes it
//	ban a 1                               puts a value that expires in an hour

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// undoKeepingModified runs "postraft undo --index INDEX --keep-modified", and returns its report.
func (s *restoreSite) undoKeepingModified(index uint64) tables.Undone {
	s.t.Helper()
	return execute(s.t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}).Undone
}

// TestUndoRestore_PartlyKept ensures that the report lists a key as "partly kept" if only one of its two values is reverted. Both keys
// keep the imported value C, but 10.0.0.1 also gets back the ban that the restore has removed.
func TestUndoRestore_PartlyKept(t *testing.T) {
	for _, tableType := range []string{dict.TypeHash, dict.TypeCIDR} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("import "+tableType+" 10.0.0.1 A,10.0.0.2 A", 0)
			s.save()
			s.run("put 10.0.0.1 B; ban 10.0.0.1 X; put 10.0.0.2 B", 0)
			index := s.restore().Index
			s.run("import "+tableType+" 10.0.0.1 C,10.0.0.2 C", 0)

			undone := s.undoKeepingModified(index)
			s.want("t", "10.0.0.1", "X")
			s.want("t", "10.0.0.2", "C")
			if undone.Kept != 2 || !slices.Equal(undone.PartlyKeptKeys["t"], []string{"10.0.0.1"}) {
				t.Errorf("%s: the undo reports %+v", tableType, undone)
			}
		})
	}
}

// jailBan bans a key for the jail sasl, as fail2ban does. Each ban lasts longer than the previous one.
func (s *restoreSite) jailBan(table, key string) {
	s.t.Helper()
	expires := time.Now().Add(dict.Day + time.Duration(s.FSM().State().Index)*time.Second).Truncate(time.Second)
	jail := tables.Jail{Name: "sasl", Host: "mx1"}
	execute(s.t, s.Node, &tables.Ban{Table: table, Key: []byte(key), Value: []byte("REJECT"), Expires: expires, Jail: jail})
}

// TestUndoRestore_RevertedModified ensures that the undo names a key that it reverts despite a later change. The restore changes three
// rules and ends a manual block. Later, 10.0.0.1 gets a temporary value, 10.0.0.2 a put that is undone, and 10.0.0.4 a ban and an unban.
func TestUndoRestore_RevertedModified(t *testing.T) {
	for _, tableType := range []string{dict.TypeHash, dict.TypeCIDR} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("import "+tableType+" 10.0.0.1 A,10.0.0.2 A,10.0.0.3 A", 0)
			s.save()
			s.run("put 10.0.0.1 B; put 10.0.0.2 B; put 10.0.0.3 B; ban 10.0.0.4 BLOCKED", 0)
			index := s.restore().Index
			s.run("ban 10.0.0.1 X; put 10.0.0.2 C; undo 10.0.0.2", 0)
			s.jailBan("t", "10.0.0.4")
			execute(t, s.Node, &tables.Unban{Table: "t", Key: []byte("10.0.0.4"), Jail: tables.Jail{Name: "sasl", Host: "mx1"}})

			undone := s.undoKeepingModified(index)
			s.want("t", "10.0.0.1", "X")
			s.want("t", "10.0.0.2", "B")
			s.want("t", "10.0.0.4", "BLOCKED")
			if undone.Kept != 0 || undone.RevertedModified != 1 || !slices.Equal(undone.RevertedModifiedKeys["t"], []string{"10.0.0.1"}) {
				t.Errorf("%s: the undo reports %+v", tableType, undone)
			}
		})
	}
}

// TestUndoRestore_ManyBans ensures that more bans than the report can name do not displace an alias, among either the kept or the reverted
// entries. The table "clients" comes before the aliases in "t".
func TestUndoRestore_ManyBans(t *testing.T) {
	const clientCount = 210
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.alter(create("clients"))
		s.run("import hash info ann,sales ann", 0)
		s.save()
		s.run("put info bob; put sales bob", 0)
		for i := range clientCount {
			s.jailBan("clients", fmt.Sprint("banned", i))
			s.write(fsm.WayCommand, "clients", fmt.Sprint("listed", i), "OK")
		}
		index := s.restore().Index
		for i := range clientCount {
			s.jailBan("clients", fmt.Sprint("banned", i))
			s.jailBan("clients", fmt.Sprint("listed", i))
		}
		s.run("put info eve; ban sales cover", 0)

		undone := s.undoKeepingModified(index)
		if undone.Kept != clientCount+1 || len(undone.KeptSample) != 200 || !slices.Equal(undone.KeptKeys["t"], []string{"info"}) {
			t.Errorf("the undo keeps %d entries, and names %d, with the aliases %q", undone.Kept, len(undone.KeptSample), undone.KeptKeys["t"])
		}
		if undone.RevertedModified != clientCount+1 || !slices.Equal(undone.RevertedModifiedKeys["t"], []string{"sales"}) {
			t.Errorf("the undo reverts %d modified entries, with the aliases %q", undone.RevertedModified, undone.RevertedModifiedKeys["t"])
		}
	})
}

// TestUndoRestore_LargeKeepsSettings ensures that an undo which rewrites a whole table keeps a setting that was changed after the restore.
func TestUndoRestore_LargeKeepsSettings(t *testing.T) {
	const keyCount = 6000 // The undo deletes this many keys, and adds as many.
	text := func(prefix string) string {
		var lines strings.Builder
		for i := range keyCount {
			fmt.Fprintf(&lines, "%s%d OK\n", prefix, i)
		}
		return lines.String()
	}
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		execute(t, s.Node, importOp(t, "", text("old"), tables.ImportOptions{}))
		s.save()
		execute(t, s.Node, importOp(t, "", text("new"), tables.ImportOptions{}))
		index := s.restore().Index
		s.run("put unrelated later", 0)
		s.alter(&fsm.Set{Table: "t", Change: dict.SettingsChange{MaxRemoval: new(7)}})

		s.undoKeepingModified(index)
		s.want("t", "new0", "OK")
		s.want("t", "unrelated", "later")
		if got := currentTable(s.Node).Settings.MaxRemoval; got != 7 {
			t.Errorf("max-removal is %d, want 7", got)
		}
	})
}

// TestUndoRestore_WithoutFlag ensures that a later delete is kept even without --keep-modified. The restore removes the temporary value of
// a, and the delete then removes its permanent value. The undo must not bring the temporary value back.
func TestUndoRestore_WithoutFlag(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.run("import hash a 1,b 1", 0)
		s.save()
		s.run("ban a forward; put b 2", 0)
		restored := s.restore()
		s.run("delete a", 0)

		undone := s.undo(restored)
		if got := s.content(); got != "b 2" || !slices.Equal(undone.KeptKeys["t"], []string{"a"}) {
			t.Errorf("the table has %q after %+v", got, undone)
		}
	})
}

// TestUndoRestore_Evicted ensures that an eviction does not count as a delete. The table holds only one entry, so the put of b evicts a.
// The undo must still return a to its value before the restore.
func TestUndoRestore_Evicted(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.alter(&fsm.Create{Table: "t", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 1}})
		s.run("put a 1", 0)
		s.save()
		s.run("put a 2", 0)
		index := s.restore().Index
		s.run("put b 1; delete b", 0)

		undone := s.undoKeepingModified(index)
		if got := s.content(); got != "a 2" || undone.Kept != 0 {
			t.Errorf("the table has %q after %+v", got, undone)
		}
	})
}

// TestUndoRestore_LargerThanTheLimit covers a restore that has replaced every key of a table near max_table_bytes. The deletions and the
// additions of its undo together exceed that limit, although the result fits.
func TestUndoRestore_LargerThanTheLimit(t *testing.T) {
	const keyCount = 12_000
	key := func(prefix string, i int) string { return fmt.Sprintf("%s%060d", prefix, i) }
	text := func(prefix string) string {
		var lines strings.Builder
		for i := range keyCount {
			fmt.Fprintf(&lines, "%s OK\n", key(prefix, i))
		}
		return lines.String()
	}
	testkit.Simulate(t, func(t *testing.T) {
		node := newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = 1300 << 10 }).Leader()
		n := on(node)
		old := execute(t, n, importOp(t, "", text("old"), tables.ImportOptions{}))
		execute(t, n, importOp(t, "", text("new"), tables.ImportOptions{Force: true}))
		restored := execute(t, n, &tables.RestoreTable{Table: "t", Index: old.Index})
		node.Put("t", "unrelated", "later")
		node.Put("t", key("new", 1), "later")
		node.Put("t", key("old", 1), "later")

		undone := execute(t, n, &tables.UndoChange{Index: restored.Index, Guard: allowAll(), KeepModified: true}).Undone

		node.Want("t", "unrelated", "later")
		node.Want("t", key("new", 0), "OK")
		node.Want("t", key("new", 1), "later")
		node.Want("t", key("old", 1), "later")
		if got := currentTable(n).Len(); got != keyCount+2 || undone.Kept != 2 {
			t.Errorf("the table has %d entries, want %d, and the undo has kept %d, want 2", got, keyCount+2, undone.Kept)
		}
	})
}
