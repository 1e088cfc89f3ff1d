package store

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func open(t *testing.T, dir string) *Stores {
	t.Helper()
	s, err := Open(dir, Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestOpen_Twice ensures that a second agent on a data directory is refused with the reason.
func TestOpen_Twice(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	defer s.Close()
	if _, err := Open(dir, Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler)); err == nil ||
		!strings.Contains(err.Error(), "another agent uses this data directory") {
		t.Error(err)
	}
}

// TestOpen_Leftovers ensures that an interrupted snapshot is cleaned away.
func TestOpen_Leftovers(t *testing.T) {
	dir := t.TempDir()
	tmp := filepath.Join(dir, "snapshots", "1-2-3.tmp")
	if err := os.MkdirAll(tmp, 0o700); err != nil {
		t.Fatal(err)
	}
	open(t, dir).Close()
	if _, err := os.Stat(tmp); !os.IsNotExist(err) {
		t.Error(err)
	}
}

// TestWatermark ensures that the highest index survives, and that a damaged file counts as 0, never as a higher index.
func TestWatermark(t *testing.T) {
	path := filepath.Join(t.TempDir(), "applied")
	w, err := openWatermark(path, newDisk("", nil))
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []uint64{3, 7, 5, 9} {
		if err := w.Raise(i); err != nil {
			t.Fatal(err)
		}
	}
	w.close()
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	index := func(content []byte) uint64 {
		t.Helper()
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		w, err := openWatermark(path, newDisk("", nil))
		if err != nil {
			t.Fatal(err)
		}
		defer w.close()
		return w.Index()
	}
	if got := index(good); got != 9 {
		t.Errorf("watermark %d", got)
	}
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0xff
		if got := index(bad); got != 0 {
			t.Errorf("byte %d damaged: watermark %d", i, got)
		}
		if got := index(good[:i]); got != 0 {
			t.Errorf("cut at %d: watermark %d", i, got)
		}
	}
}

// TestOpen_SnapshotErrno ensures that what keeps the snapshot store from its directory is known by its error number, though
// the library tells of it in text only: an agent on a full disk waits for room.
func TestOpen_SnapshotErrno(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("nowhere", filepath.Join(dir, "snapshots")); err != nil {
		t.Fatal(err)
	}
	s, err := Open(dir, Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler))
	s.Close()
	if !errors.Is(err, syscall.ENOENT) || !strings.Contains(err.Error(), "permTest") {
		t.Errorf("no directory: %v", err)
	}
}
