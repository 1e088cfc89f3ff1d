package history_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/snapshot"
)

// restoreWithHistory replaces the FSM by one that has read a snapshot with the same tables and the given encoded history.
func (m *machine) restoreWithHistory(encoded []byte) {
	m.t.Helper()
	var head struct {
		Index  uint64
		Tables []snapshot.TableHead
	}
	var body snapshot.Body
	head.Index = m.index
	for name, t := range m.f.State().Each() {
		head.Tables = append(head.Tables, body.AddTable(name, t))
	}
	var file sink
	if err := snapshot.Write(&file, head, func(emit func([]byte)) { emit(encoded) }, &body); err != nil {
		m.t.Fatal(err)
	}
	m.f = fsm.New(fsm.Options{})
	if err := m.f.Restore(&file); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) save() *history.Saved {
	return history.Recorder{History: m.f.History()}.Save()
}

func encode(saved *history.Saved) []byte {
	var encoded []byte
	saved.Encode(func(part []byte) { encoded = append(encoded, part...) })
	return encoded
}

// TestRestore_EmptyList ensures that the history is read from a snapshot that has a table without records.
func TestRestore_EmptyList(t *testing.T) {
	t.Parallel()
	file, err := os.Open("testdata/empty-list.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	f := fsm.New(fsm.Options{})
	err = f.Restore(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		table, key, value string
		index             uint64
	}{
		{"virtual", "boss", "ann", 7},
		{"virtual", "boss", "wrong", 8},
		{"other", "a", "b", 11},
	} {
		was, ok := f.History().At(f.State(), want.table, want.index)
		if !ok || was == nil {
			t.Fatalf("table %s at %d is not known", want.table, want.index)
		}
		if got, _ := was.Get([]byte(want.key)); string(got) != want.value {
			t.Errorf("table %s at %d has %q, want %q", want.table, want.index, got, want.value)
		}
	}
}

// TestRestore_SyncWithoutDifference ensures that a sync that changes nothing, in a table without history, leaves the history
// of the other tables readable.
func TestRestore_SyncWithoutDifference(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.importAll(syncer, "lists", entries(1, 10, "same"))
	m.restoreWithHistory(nil)
	m.importDifference(syncer, "lists", entries(1, 10, "same"))
	m.create("virtual")
	m.put("virtual", "boss", "ann")
	right := m.table("virtual")
	m.put("virtual", "boss", "wrong")
	m.f = restarted(t, m.f)
	m.wantVersion("virtual", right.Version, right)
}

// TestRestore_BadHistory ensures that what cannot be used of a snapshot's history is reported, that no wrong version comes from
// it, and that the history of other tables stays.
func TestRestore_BadHistory(t *testing.T) {
	t.Parallel()
	// The tables are a, bad, old and z. The records of bad are: create, put, rename, put, import.
	for name, c := range map[string]struct {
		spoil     func(saved *history.Saved) []byte
		lostTable string
		reason    string
		kept      []string
	}{
		"rename that does not match": {
			spoil: func(saved *history.Saved) []byte {
				saved.Records(1)[3].Old = []byte("never")
				return encode(saved)
			},
			lostTable: "bad",
			reason:    "rename",
			kept:      []string{"a", "z"},
		},
		"rename without a table": {
			spoil: func(saved *history.Saved) []byte {
				saved.Records(1)[4].Before = nil
				return encode(saved)
			},
			lostTable: "bad",
			reason:    "rename",
			kept:      []string{"a", "z"},
		},
		"order": {
			spoil: func(saved *history.Saved) []byte {
				saved.Records(1)[3].Index = 1
				return encode(saved)
			},
			lostTable: "bad",
			reason:    "out of order",
			kept:      []string{"a", "z"},
		},
		"block": {
			spoil: func(saved *history.Saved) []byte {
				return bytes.Replace(encode(saved), []byte("\x01\x06ksecond"), []byte("\x01\x07ksecond"), 1)
			},
			lostTable: "bad",
			reason:    "digest",
			kept:      []string{"a", "z"},
		},
		"cut short": {
			spoil: func(saved *history.Saved) []byte {
				encoded := encode(saved)
				return encoded[:bytes.Index(encoded, []byte("second"))]
			},
			reason: `for table "bad" and all tables that sort after it`,
			kept:   []string{"a"},
		},
		"newer format": {
			spoil: func(saved *history.Saved) []byte {
				return bytes.Replace(encode(saved), []byte("history 1"), []byte("history 9"), 1)
			},
			reason: "unknown format",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			first := map[string]*fsm.Table{}
			for _, table := range []string{"a", "old", "z"} {
				m.create(table)
				m.put(table, "k", "first")
				first[table] = m.table(table)
			}
			m.rename("old", "bad")
			m.put("bad", "k", "second")
			m.importAll(syncer, "bad", entries(1, 10, "third"))
			m.put("a", "k", "later")
			m.put("z", "k", "later")

			m.restoreWithHistory(c.spoil(m.save()))
			losses := m.f.History().Losses()
			if len(losses) != 1 || losses[0].Table != c.lostTable || !strings.Contains(losses[0].Reason, c.reason) {
				t.Errorf("losses: %v", losses)
			}
			if m.knows("bad", first["old"].Version) {
				t.Error("a version is rebuilt from bad records")
			}
			for _, table := range c.kept {
				m.wantVersion(table, first[table].Version, first[table])
			}
			if losses := restarted(t, m.f).History().Losses(); len(losses) > 0 {
				t.Errorf("losses in the next snapshot: %v", losses)
			}
		})
	}
}

// FuzzRestore_History ensures that no history in a snapshot makes a node panic or refuse the tables.
func FuzzRestore_History(f *testing.F) {
	prepare := func(t testing.TB) *machine {
		m := newMachine(t)
		m.importAll(syncer, "a", entries(2, 10, "first"))
		m.importAll(syncer, "a", entries(2, 10, "second"))
		m.rename("a", "b")
		m.put("b", "k", "v")
		return m
	}
	valid := encode(prepare(f).save())
	for length := 0; length <= len(valid); length += 7 {
		f.Add(valid[:length])
	}
	f.Add(valid)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		m := prepare(t)
		m.restoreWithHistory(encoded)
		m.f.History().SetLimits(history.Limits{MaxChanges: 1000, MaxOlder: 0})
		m.rename("b", "a")
		m.put("a", "k", "w")
		for index := range m.index {
			m.knows("a", index)
		}
		if got, _ := m.table("a").Get([]byte("k")); string(got) != "w" {
			t.Errorf("the table has %q", got)
		}
	})
}
