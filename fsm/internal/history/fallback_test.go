package history_test

import (
	"slices"
	"testing"

	"postraft/fsm"
	"postraft/fsm/internal/history"
)

// TestCopies_EarlierRecordsGo ensures that a table loses its history when it becomes a fallback copy, and that nothing else does.
func TestCopies_EarlierRecordsGo(t *testing.T) {
	m := newMachine(t)
	m.importAll(syncer, "copy", entries(10, 100, "secret"))
	m.importAll(syncer, "other", entries(10, 100, ""))

	m.put("copy", "{definition}", "0123456789abcdef")

	if names := m.f.History().Names(); !slices.Equal(names, []string{"other"}) {
		t.Errorf("these tables have a history: %q", names)
	}
	if got, want := m.f.History().Describe(), restarted(t, m.f).History().Describe(); got != want {
		t.Errorf("the history is\n%s\nand after a restart\n%s", got, want)
	}
}

// TestCopies_SnapshotOfEarlierRelease ensures that the history of a copy is not read from a raft snapshot.
func TestCopies_SnapshotOfEarlierRelease(t *testing.T) {
	m := newMachine(t)
	m.importAll(syncer, "copy", map[string]string{"{definition}": "0123456789abcdef"})
	earlier := history.NewRecorder(0, nil)
	earlier.Add("copy", 0, fsm.Record{Index: m.index, Change: fsm.Change{Key: []byte("mx.example.com"), Old: []byte("OK secret")}})
	earlier.FinishEntry(m.index, m.time)

	m.restoreWithHistory(encode(earlier.Save()))

	if names := m.f.History().Names(); len(names) > 0 || len(m.f.History().Losses()) > 0 {
		t.Errorf("these tables have a history: %q; losses: %v", names, m.f.History().Losses())
	}
}
