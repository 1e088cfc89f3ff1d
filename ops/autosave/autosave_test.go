package autosave_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/autosave"
	"postraft/ops/host/task"
)

// source is a node with a table of that version, and one that does not change until it is dropped.
type source struct {
	mu      sync.Mutex
	ready   bool
	version uint64
	bans    uint64 // how many of the versions have only added a temporary entry
	dropped bool
	empty   bool // it has only a token and a table without entries
	err     error
	asked   int
}

func (s *source) Status() nodestatus.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	return nodestatus.Status{Name: "n1", State: "follower", Leader: "n2", Ready: s.ready}
}

func (s *source) PermanentTables() []fsm.TableInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	tables := []fsm.TableInfo{{Name: "t", Version: s.version, Entries: 1, Digest: fmt.Sprint(s.version - s.bans)}, {Name: "u", Version: 1}}
	if s.dropped {
		tables = tables[:1]
	}
	if s.empty {
		tables = []fsm.TableInfo{{Name: "t", Version: s.version}, {Name: dict.TokenTable, Version: 1, Entries: 1}}
	}
	return tables
}

func (s *source) SaveSnapshot(_ context.Context, w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		w.Write([]byte("half"))
		return s.err
	}
	_, err := w.Write(intactSnapshot())
	return err
}

func (s *source) set(f func(*source)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
}

// TestAutoSnapshots ensures that a follower, once it is ready, saves snapshots while there is something new, keeps
// as many as it shall, and leaves nothing of one that failed. It removes what a killed process has left.
func TestAutoSnapshots(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".postraft-n1.tmp"), []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &source{version: 1}
	a := &autosave.Saver{Dir: dir, Every: time.Millisecond, Keep: 2, Source: s, Logger: slog.New(slog.DiscardHandler),
		Warnings: &task.Warnings{Logger: slog.New(slog.DiscardHandler)}}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); a.Run(ctx) }()
	defer func() { stop(); <-done }()
	files := func() []string {
		list, _ := filepath.Glob(filepath.Join(dir, "*"))
		hidden, _ := filepath.Glob(filepath.Join(dir, ".*"))
		return append(list, hidden...)
	}
	until := func(what string, check func() bool) {
		t.Helper()
		for deadline := time.Now().Add(10 * time.Second); !check(); {
			if time.Now().After(deadline) {
				t.Fatalf("not so in 10 s: %s: %v", what, files())
			}
			time.Sleep(time.Millisecond)
		}
	}
	saved := func() uint64 { return a.State().Saved }
	until("nothing is there", func() bool { return len(files()) == 0 })
	s.set(func(s *source) { s.ready = true })
	until("one is saved", func() bool { return saved() == 1 && len(files()) == 1 })
	for v := uint64(2); v <= 4; v++ {
		s.set(func(s *source) { s.version = v })
		until("a change is saved", func() bool { return saved() == v })
	}
	until("two are kept", func() bool { return len(files()) == 2 })
	for _, f := range files() {
		if b, err := os.ReadFile(f); err != nil || !bytes.Equal(b, intactSnapshot()) {
			t.Errorf("%s: %q %v", f, b, err)
		}
	}
	s.set(func(s *source) { s.err, s.version = errors.New("no leader"), 5 })
	until("a failure is counted", func() bool { return a.State().Failed > 2 })
	s.set(func(s *source) { s.ready = false })
	until("nothing of it is left", func() bool { return len(files()) == 2 })
}

// TestAutoSnapshots_Names ensures that files with other names are neither taken for snapshots nor removed, that those from the
// time of a wrong clock are the first to go, that a dropped table is a change, and that no half of an ended process stays.
func TestAutoSnapshots_Names(t *testing.T) {
	dir := t.TempDir()
	put := func(name string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, intactSnapshot(), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	stay := []string{put("postraft-before-upgrade.snapshot"), put("postraft-1.snapshot"), put(".postraft-n2.tmp")}
	leave := []string{put(".postraft-n1.tmp"),
		put("postraft-20991231T000000Z-7.snapshot"), put("postraft-20260101T000000Z-7.snapshot")}
	s := &source{version: 7, ready: true}
	a := &autosave.Saver{Dir: dir, Every: time.Millisecond, Keep: 2, Source: s, Logger: slog.New(slog.DiscardHandler),
		Warnings: &task.Warnings{Logger: slog.New(slog.DiscardHandler)}}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); a.Run(ctx) }()
	defer func() { stop(); <-done }()
	saves := func(what string, want uint64) {
		t.Helper()
		asked := func() (n int) { s.set(func(s *source) { n = s.asked }); return n }
		last := asked()
		for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(time.Millisecond) {
			saved, failed := a.State().Saved, a.State().Failed
			if saved > want || failed > 0 || time.Now().After(deadline) {
				t.Fatalf("%s: %d saved, %d not; want %d saved", what, saved, failed, want)
			}
			if saved < want {
				last = asked()
			} else if asked() > last+20 { // and none after it
				break
			}
		}
		for second := time.Now().Unix(); time.Now().Unix() == second; time.Sleep(10 * time.Millisecond) { // names differ by seconds
		}
	}
	saves("the name of an earlier version", 1)
	s.set(func(s *source) { s.version = 8 })
	saves("a change", 2)
	s.set(func(s *source) { s.dropped = true })
	saves("a dropped table", 3)
	for _, path := range stay {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("removed: %v", err)
		}
	}
	for _, path := range leave {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("stays: %s", path)
		}
	}
}

// TestAutoSnapshots_EmptyCluster ensures that a new cluster leaves the last backup of its predecessor the newest, until it has entries.
func TestAutoSnapshots_EmptyCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &source{ready: true, version: 2, empty: true}
		saver := newHourlySaver(t, node, 1)
		backup := filepath.Join(saver.Dir, "postraft-19990101T000000Z-7.snapshot")
		if err := os.WriteFile(backup, intactSnapshot(), 0o600); err != nil {
			t.Fatal(err)
		}
		start(t, saver)

		time.Sleep(2*time.Hour + 7*time.Second) // The test never acts at the time of a check.
		if files, _ := filepath.Glob(filepath.Join(saver.Dir, "*")); len(files) != 1 || files[0] != backup {
			t.Errorf("files of an empty cluster: %v, want only %s", files, backup)
		}
		if age := time.Since(saver.State().Current); age > time.Hour {
			t.Errorf("the backup counts as %v behind, which would fire an alert", age)
		}

		node.set(func(s *source) { s.empty = false })
		time.Sleep(2 * time.Minute)
		if saved := saver.State().Saved; saved != 1 {
			t.Errorf("%d snapshots after the restore, want 1", saved)
		}
	})
}
