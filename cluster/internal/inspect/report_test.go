package inspect_test

// Each test changes the data directory of newDirectory. Its log has the entries 1 to 30, ten in each file, and its newest snapshot ends
// at entry 24. The file "applied" has the watermark, which is the index of the last entry that the node has applied.

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/internal/wal"
	"postraft/cluster/store"
	"postraft/fsm"
)

func (d directory) report() *inspect.Report {
	d.t.Helper()
	report, err := inspect.Inspect(d.Dir, fsm.New(fsm.Options{}))
	d.must(err)
	return report
}

// TestReport_HasState ensures that a node without entries counts as new only until it may have voted.
func TestReport_HasState(t *testing.T) {
	for storedTerm, want := range map[uint64]bool{1: false, 2: true} {
		d := newDirectory(t)
		d.remove("snapshots", "wal", "applied", store.ReadyMark)
		d.setTerm(storedTerm)
		if got := d.report().HasState; got != want {
			t.Errorf("in term %d, the node has state: %t, want %t", storedTerm, got, want)
		}
	}
}

// TestReport_IsTorn ensures that an invalid last entry counts as an interrupted write, unlike an old one that the snapshot covers.
func TestReport_IsTorn(t *testing.T) {
	for invalid, want := range map[uint64]bool{15: false, 30: true} {
		d := newDirectory(t)
		d.setWatermark(29)
		d.corruptEntry(invalid)
		if got := d.report().IsTorn; got != want {
			t.Errorf("with the invalid entry %d, the log is torn: %t, want %t", invalid, got, want)
		}
	}
}

// TestReport_LogEndsJustBeforeSnapshot ensures that a log which lacks only the snapshot's own entry is obsolete, because the next entry
// would leave a gap. That entry was committed, so its loss is damage of the file, and no torn write.
func TestReport_LogEndsJustBeforeSnapshot(t *testing.T) {
	d := newDirectory(t)
	d.setWatermark(24)
	d.edit(segment(24), func(content []byte) {
		clear(content[bytes.Index(content, []byte(tableName(24))):])
	})

	report := d.report()
	if report.Damage != nil || len(report.Obsolete) != 3 {
		t.Fatalf("the damage is %v, and %v are obsolete; want no damage, and all three segments", report.Damage, report.Obsolete)
	}
	if last := report.Obsolete[2]; !errors.Is(last.Damage, store.ErrDamaged) {
		t.Errorf("%s is not reported as damaged", last.Path)
	}
}

// TestReport_SnapshotOverridesLog ensures that an uncommitted entry at the index of a snapshot is not taken for the node's newest one.
func TestReport_SnapshotOverridesLog(t *testing.T) {
	d := newDirectory(t)
	d.remove("wal/*", "applied")
	var content []byte
	for index := uint64(21); index <= 24; index++ {
		content = wal.Append(content, &raft.Log{Index: index, Term: term - 1, Type: raft.LogNoop})
	}
	d.must(os.WriteFile(d.Path(segment(21)), content, 0o600))

	want := consensus.Position{Index: 24, Term: term}
	if got := d.report().Last; got.Index != want.Index || got.Term != want.Term {
		t.Errorf("the last entry is %+v, want %+v", got, want)
	}
}
