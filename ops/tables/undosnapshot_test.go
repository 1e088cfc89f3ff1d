package tables_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// A restoreSite is a node whose tables a test saves, changes and restores.
type restoreSite struct {
	tables.Node
	t      *testing.T
	backup bytes.Buffer
}

func newRestoreSite(t *testing.T) *restoreSite {
	return &restoreSite{Node: on(newCluster(t, 1).Leader()), t: t}
}

func (s *restoreSite) alter(command fsm.Body) {
	s.t.Helper()
	execute(s.t, s.Node, &tables.AlterTable{Command: command})
}

// write stores an entry with a label for the history, and creates its table if necessary.
func (s *restoreSite) write(way fsm.Way, table, key, value string) {
	s.t.Helper()
	s.alter(create(table))
	op := fsm.Op{Way: way, Table: table, Key: []byte(key), Value: []byte(value)}
	if _, err := s.Apply(s.t.Context(), &fsm.Command{Body: &fsm.Write{Ops: []fsm.Op{op}}}); err != nil {
		s.t.Fatal(err)
	}
}

func (s *restoreSite) save() {
	s.t.Helper()
	if err := s.SaveSnapshot(s.t.Context(), &s.backup); err != nil {
		s.t.Fatal(err)
	}
}

func (s *restoreSite) restore() tables.Result {
	s.t.Helper()
	return execute(s.t, s.Node, &tables.LoadSnapshot{Snapshot: &s.backup})
}

func (s *restoreSite) undo(change tables.Result) tables.Undone {
	s.t.Helper()
	return execute(s.t, s.Node, &tables.UndoChange{Index: change.Index, Guard: allowAll()}).Undone
}

func (s *restoreSite) want(table, key, value string) {
	s.t.Helper()
	if got := s.Item(table, []byte(key)).Current().Value; string(got) != value {
		s.t.Errorf("%s has %q for %s, want %q", table, got, key, value)
	}
}

// TestUndoRestore_Skips ensures that neither tokens nor the writes of programs prevent the undo of a restore, and that one command reverts
// all other tables.
func TestUndoRestore_Skips(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.alter(&fsm.Create{Table: "cache", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 9, WriteDeadline: dict.CacheWriteDeadline}})
		s.alter(&fsm.Create{Table: "expiring", Type: dict.TypeHash, Settings: dict.Settings{ExpireAfter: dict.Day}})
		common := []string{"cache", "expiring", "synced", "watched", dict.TokenTable}
		for _, table := range append(common, "retired") {
			s.write(fsm.WayCommand, table, "k", "old")
		}
		s.save()
		s.alter(&fsm.Drop{Table: "retired"})
		s.alter(&fsm.Set{Table: "expiring", Change: dict.SettingsChange{MaxRemoval: new(10)}})
		for _, table := range append(common, "recent", "rescued") {
			s.write(fsm.WayCommand, table, "k", "new")
		}
		s.alter(&fsm.Drop{Table: dict.TokenTable}) // Only a cluster without tokens gets those of the snapshot.
		restored := s.restore()
		for _, table := range restored.Restored {
			hasOtherSettings := table.Settings != table.PreviousSettings
			if table.Cache != (table.Table == "cache") || hasOtherSettings != (table.Table == "expiring") {
				t.Errorf("the restore reports %+v", table)
			}
		}
		execute(t, s.Node, &tables.RestoreTable{Table: "rescued", Index: restored.Index - 1})
		s.write(fsm.WayProxywrite, "cache", "k", "later")
		s.write(fsm.WayServer, "synced", "k", "later")
		s.write(fsm.WayWatchFile, "watched", "k", "later")

		undone := s.undo(restored)
		wantSkipped := []string{"cache", dict.TokenTable, "synced", "watched"}
		if !slices.Equal(undone.Skipped, wantSkipped) || !slices.Equal(undone.KeptSettings, []string{"expiring"}) {
			t.Errorf("the undo reports %+v", undone)
		}
		wantSample := []tables.UndoneEntry{
			{Table: "expiring", Entry: "k", Effect: "changed"},
			{Table: "recent", Entry: "k", Effect: "added"},
			{Table: "retired", Entry: "k", Effect: "deleted"},
		}
		if !slices.Equal(undone.Sample, wantSample) {
			t.Errorf("the undo names %v, want %v", undone.Sample, wantSample)
		}
		s.want("expiring", "k", "new")
		s.want("recent", "k", "new")
		s.want("cache", "k", "later")
		s.want("synced", "k", "later")
		s.want(dict.TokenTable, "k", "old")
		if _, exists := s.FSM().State().Table("retired"); exists {
			t.Error("the table that the restore has created still exists")
		}
	})
}

// TestUndoRestore_AnnotationsOfSource ensures that the undo brings back an operator's temporary value in a synchronized table, but neither
// an outdated entry of the source nor a temporary value that has been replaced.
func TestUndoRestore_AnnotationsOfSource(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		temporary := tables.Details{Expires: time.Now().Add(time.Hour).Truncate(time.Second)}
		s.write(fsm.WayServer, "t", "k", "old")
		s.save()
		s.write(fsm.WayServer, "t", "departed", "new")
		execute(t, s.Node, writeOp("override", "operator", temporary))
		execute(t, s.Node, writeOp("replaced", "first", temporary))
		restored := s.restore()
		s.write(fsm.WayServer, "t", "k", "later")
		execute(t, s.Node, writeOp("replaced", "second", temporary))

		s.undo(restored)
		s.want("t", "override", "operator")
		s.want("t", "replaced", "second")
		s.want("t", "departed", "")
		s.want("t", "k", "later")
	})
}

// TestUndoRestore_AnnotationsOfWatchedFile ensures that bans and notes return to a hash or cidr table, even if the restore has dropped it.
func TestUndoRestore_AnnotationsOfWatchedFile(t *testing.T) {
	for name, test := range map[string]struct {
		tableType  string
		isInBackup bool
	}{
		"replaced hash": {tableType: dict.TypeHash, isInBackup: true},
		"replaced cidr": {tableType: dict.TypeCIDR, isInBackup: true},
		"dropped hash":  {tableType: dict.TypeHash},
		"dropped cidr":  {tableType: dict.TypeCIDR},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				watched := tables.ImportOptions{Type: test.tableType, Way: fsm.WayWatchFile}
				temporary := tables.Details{Expires: time.Now().Add(time.Hour).Truncate(time.Second)}
				if test.isInBackup {
					execute(t, s.Node, importOp(t, "", "192.0.2.1 DUNNO\n", watched))
					execute(t, s.Node, writeOp("192.0.2.5", "REJECT lifted", temporary))
				}
				s.save()
				if test.isInBackup {
					execute(t, s.Node, writeOp("192.0.2.5", "", tables.Details{}))
				}
				execute(t, s.Node, importOp(t, "", "192.0.2.1 OK\n192.0.2.2 OK\n192.0.2.3 OK\n", watched))
				execute(t, s.Node, writeOp("192.0.2.1", "OK", tables.Details{Note: new("partner")}))
				execute(t, s.Node, writeOp("192.0.2.3", "REJECT", temporary))
				execute(t, s.Node, writeOp("192.0.2.4", "REJECT first", temporary))
				restored := s.restore()
				execute(t, s.Node, importOp(t, "", "192.0.2.1 PERMIT\n192.0.2.3 PERMIT\n", watched))
				execute(t, s.Node, writeOp("192.0.2.4", "REJECT second", temporary))

				s.undo(restored)
				s.want("t", "192.0.2.1", "PERMIT")
				s.want("t", "192.0.2.2", "")
				s.want("t", "192.0.2.3", "REJECT")
				s.want("t", "192.0.2.4", "REJECT second")
				s.want("t", "192.0.2.5", "")
				if note := s.Item("t", []byte("192.0.2.1")).Permanent.Note; note != "partner" {
					t.Errorf("the note is %q", note)
				}
				if ban := s.Item("t", []byte("192.0.2.3")); !ban.Expires.Equal(temporary.Expires) || string(ban.Permanent.Value) != "PERMIT" {
					t.Errorf("the ban is %+v", ban)
				}
			})
		})
	}
}

// TestUndoRestore_KeepsWorkOfPeople ensures that the undo neither overwrites nor drops what a person has written since the restore.
func TestUndoRestore_KeepsWorkOfPeople(t *testing.T) {
	for _, edited := range []string{"kept", "retired"} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.write(fsm.WayServer, "kept", "k", "old") // A sync before the restore is no reason to skip the table.
			s.write(fsm.WayCommand, "retired", "k", "old")
			s.save()
			s.write(fsm.WayCommand, "kept", "k", "new")
			s.alter(&fsm.Drop{Table: "retired"})
			restored := s.restore()
			s.write(fsm.WayCommand, edited, "k", "later")

			_, err := attempt(t.Context(), s.Node, &tables.UndoChange{Index: restored.Index, Guard: allowAll()})
			if !errors.Is(err, opresult.ErrChanged) {
				t.Errorf("after an edit of %s: got %v, want ErrChanged", edited, err)
			}
		})
	}
}

// TestUndoRestore_Large ensures that a later write does not prevent the undo of a restore with more entries than a batch may have.
func TestUndoRestore_Large(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.alter(create("t"))
		s.alter(create("bans"))
		s.save()
		execute(t, s.Node, &tables.ImportTable{Table: "t", Entries: generation(tables.MaxEdits, "new")})
		s.write(fsm.WayCommand, "bans", "earlier", "REJECT")
		restored := s.restore()
		s.write(fsm.WayCommand, "bans", "later", "REJECT")

		undone := s.undo(restored)
		if currentTable(s.Node).Len() != tables.MaxEdits || len(undone.Sample) != 5 {
			t.Errorf("the undo has left %d entries, and names %d", currentTable(s.Node).Len(), len(undone.Sample))
		}
		s.want("bans", "earlier", "REJECT")
		s.want("bans", "later", "REJECT")
	})
}

// TestUndoChange_NamesRules ensures that an undo names a rule by its text, and not by its line number.
func TestUndoChange_NamesRules(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		cidr := tables.ImportOptions{Type: dict.TypeCIDR}
		execute(t, s.Node, importOp(t, "", "10.0.0.0/8 OK\n", cidr))
		for want, op := range map[string]tables.Operation{
			"192.0.2.0/24 REJECT": importOp(t, "", "10.0.0.0/8 OK\n192.0.2.0/24 REJECT\n", cidr),
			"198.51.100.0/24":     writeOp("198.51.100.0/24", "REJECT", tables.Details{}),
		} {
			sample := s.undo(execute(t, s.Node, op)).Sample
			if len(sample) != 1 || sample[0].Entry != want {
				t.Errorf("the undo names %v, want %s", sample, want)
			}
		}
	})
}
