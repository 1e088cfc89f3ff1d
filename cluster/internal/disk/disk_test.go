package disk_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/event"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

func newConfig(t *testing.T) disk.Config {
	return disk.Config{
		Dir:         store.Dir(testkit.MemoryDir(t)),
		NodeName:    "a",
		LeaderLease: time.Second,
		Events:      event.NewCounters(),
		Logger:      slog.New(slog.DiscardHandler),
	}
}

func mustOpen(t *testing.T, cfg disk.Config) *disk.Disk {
	t.Helper()
	d, err := disk.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// storeCreations appends one entry for each table, which creates it.
func storeCreations(t *testing.T, d *disk.Disk, tables ...string) {
	t.Helper()
	must(t, d.Stable.SetUint64([]byte("CurrentTerm"), 2))
	for i, table := range tables {
		index := uint64(i + 1)
		command := &fsm.Command{ID: fsm.WriteID{Seq: index}, Body: &fsm.Create{Table: table, Type: dict.TypeHash}}
		if err := d.Log.StoreLog(&raft.Log{Index: index, Term: 2, Data: fsm.EncodeCommand(command)}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestOpen_ServerID ensures that a node can be renamed only while it has no raft state, and that it keeps its id afterwards.
func TestOpen_ServerID(t *testing.T) {
	cfg := newConfig(t)
	mustOpen(t, cfg).Close()
	cfg.NodeName = "b"
	renamed := mustOpen(t, cfg)
	storeCreations(t, renamed, "t")
	renamed.Close()

	other := cfg
	other.NodeName = "c"
	if _, err := disk.Open(other); err == nil {
		t.Fatal("a node with raft state was renamed")
	}
	if got := mustOpen(t, cfg).ServerID; got != renamed.ServerID {
		t.Errorf("server id %s, want %s", got, renamed.ServerID)
	}
}

// TestOpen_AfterLeaving ensures that a node which has left cannot start with its old data.
func TestOpen_AfterLeaving(t *testing.T) {
	cfg := newConfig(t)
	d := mustOpen(t, cfg)
	d.MarkLeft()
	d.Close()
	if _, err := disk.Open(cfg); !errors.Is(err, peer.ErrRefused) {
		t.Errorf("got %v, want %v", err, peer.ErrRefused)
	}
}

// TestDisk_Replay ensures that a restart applies the entries up to the watermark, and treats later ones as uncommitted.
func TestDisk_Replay(t *testing.T) {
	cfg := newConfig(t)
	d := mustOpen(t, cfg)
	storeCreations(t, d, "first", "second", "uncommitted")
	d.RaiseWatermark(2)
	d.Close()

	if s := mustOpen(t, cfg).Tables.State(); s.Index != 2 || !s.HasUncommittedTail() {
		t.Errorf("index %d and uncommitted tail %v, want 2 and true", s.Index, s.HasUncommittedTail())
	}
}
