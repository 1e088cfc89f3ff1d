package disk_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/disktest"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// useAndDamage stores an entry, closes the directory, and empties its vote file.
func useAndDamage(t *testing.T, d *disk.Disk) {
	t.Helper()
	storeCreations(t, d, "t")
	must(t, d.Dir.SetReady())
	must(t, d.Close())
	must(t, os.Truncate(d.Dir.Path(store.VoteFile), 0))
}

// wantKeptLogs ensures that the logs of so many damaged states have been kept.
func wantKeptLogs(t *testing.T, dir store.Dir, want int) {
	t.Helper()
	if logs, _ := filepath.Glob(dir.Path("damaged-*/wal/*.wal")); len(logs) != want {
		t.Errorf("kept logs: %q, want %d", logs, want)
	}
}

// TestOpen_Repair ensures that a repair needs the leader's consent, happens at most once a day, and deletes nothing.
func TestOpen_Repair(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		cfg := newConfig(t)
		wantRefusal := func() {
			t.Helper()
			before := testkit.FileDigests(t, string(cfg.Dir))
			if _, err := disk.Open(cfg); !errors.Is(err, store.ErrDamaged) || testkit.FileDigests(t, string(cfg.Dir)) != before {
				t.Fatalf("got %v, want a refusal without changes", err)
			}
		}
		first := mustOpen(t, cfg)
		must(t, cfg.Dir.Write("standby", "tables"))
		useAndDamage(t, first)
		cfg.RequestRepair = func(string) error { return errors.New("no leader") }
		wantRefusal()

		cfg.RequestRepair = func(string) error { return nil }
		second := mustOpen(t, cfg)
		if second.ServerID == first.ServerID || !second.LastRepair.IsRecent() {
			t.Errorf("after the repair, the ID is %s and the record is %+v", second.ServerID, second.LastRepair)
		}
		if !cfg.Dir.Has("standby") || !cfg.Dir.Has(store.RejoinMark) || cfg.Dir.Has(store.ReadyMark) {
			t.Errorf("after the repair, the files are %q", testkit.ListFiles(t, string(cfg.Dir)))
		}

		useAndDamage(t, second)
		time.Sleep(23 * time.Hour) // The clock is simulated.
		wantRefusal()
		time.Sleep(time.Hour)
		mustOpen(t, cfg)
		wantKeptLogs(t, cfg.Dir, 2)
	})
}

// TestOpen_InterruptedRepair ensures that the next start finishes a repair without asking again, however many files had been moved.
func TestOpen_InterruptedRepair(t *testing.T) {
	for moved := range len(store.StateFiles()) + 1 {
		cfg := newConfig(t)
		damaged := mustOpen(t, cfg)
		useAndDamage(t, damaged)
		must(t, os.Mkdir(cfg.Dir.Path("damaged.tmp"), 0o700))
		for _, file := range store.StateFiles()[:moved] {
			if cfg.Dir.Has(file) {
				must(t, os.Rename(cfg.Dir.Path(file), cfg.Dir.Path("damaged.tmp/"+file)))
			}
		}
		if d := mustOpen(t, cfg); d.ServerID == damaged.ServerID || !d.LastRepair.IsRecent() {
			t.Errorf("%d files moved: the ID is %s, and the record is %+v", moved, d.ServerID, d.LastRepair)
		}
		wantKeptLogs(t, cfg.Dir, 1)
	}
}

// TestOpen_ResetKeepsDamagedData ensures that damaged data outlasts a reset, which otherwise deletes the old data.
func TestOpen_ResetKeepsDamagedData(t *testing.T) {
	cfg := newConfig(t)
	useAndDamage(t, mustOpen(t, cfg))
	must(t, cfg.Dir.Discard("asked for"))
	if d := mustOpen(t, cfg); d.LastRepair.IsRecent() {
		t.Error("the reset counts as an automatic repair")
	}
	must(t, cfg.Dir.SetReady())
	wantKeptLogs(t, cfg.Dir, 1)
}

// TestOpen_KeepsUnreadableFile ensures that a redundant file with a read error is moved aside instead of deleted.
func TestOpen_KeepsUnreadableFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		cfg := newConfig(t)
		d := mustOpen(t, cfg)
		storeCreations(t, d, "t")
		must(t, d.Close())
		disktest.FailReads(t, cfg.Dir.Path(store.WatermarkFile))

		must(t, mustOpen(t, cfg).Watermark.Raise(1))
		if kept, _ := filepath.Glob(cfg.Dir.Path("unreadable-*.applied")); len(kept) != 1 {
			t.Errorf("kept files: %q", kept)
		}
	})
}

// TestDisk_SaveDiverged ensures that saved tables replace no earlier ones, outlast a reset, and cannot fill the disk.
func TestDisk_SaveDiverged(t *testing.T) {
	cfg := newConfig(t)
	d := mustOpen(t, cfg)
	var saved []string
	for range 7 {
		if path, err := d.SaveDiverged(d.Tables.State(), "test"); err == nil {
			saved = append(saved, path)
		}
	}
	must(t, d.Close())
	must(t, cfg.Dir.Discard("diverged"))
	d = mustOpen(t, cfg)
	must(t, cfg.Dir.SetReady())
	if got := d.DivergedFiles(); len(saved) != 5 || !slices.Equal(got, saved) {
		t.Errorf("saved %q, and found %q", saved, got)
	}
}
