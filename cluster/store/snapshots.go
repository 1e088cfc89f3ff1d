package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const retainSnapshots = 2

// maxSnapshotPause is the longest pause after a failed snapshot.
const maxSnapshotPause = time.Minute

// Snapshots is raft's snapshot store, with two changes for a full disk: nothing remains of a failed snapshot, and the pauses before
// the next one become longer.
type Snapshots struct {
	raft.SnapshotStore
	Disk *Disk // knows only the snapshots, so its Health tells whether the latest one failed
	dir  string
}

// open opens raft's store, and deletes what a killed process has left of a snapshot. It writes to the directory first: if the
// disk is full, the caller needs the error number, and raft's store keeps only the text of its errors.
func (s *Snapshots) open(logger hclog.Logger) (err error) {
	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := os.WriteFile(filepath.Join(s.dir, "permTest"), nil, 0o600); err != nil { // raft writes and removes the same file
		return err
	}
	removeUnfinished(s.dir, "*")
	if s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(filepath.Dir(s.dir), retainSnapshots, logger); err != nil {
		return fmt.Errorf("%w: %w", syscall.EIO, err) // the same write has just worked, so the disk has errors now and then
	}
	return nil
}

// Create implements raft.SnapshotStore. It fails at once during a pause. Each pause is as long as snapshots have failed so far.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, config raft.Configuration, configIndex uint64,
	transport raft.Transport) (raft.SnapshotSink, error) {
	if h := s.Disk.Health(); h.Failing != nil && time.Since(h.Latest) < min(h.Latest.Sub(h.Since), maxSnapshotPause) {
		return nil, h.Failing
	}
	sink, err := s.SnapshotStore.Create(version, index, term, config, configIndex, transport)
	if err != nil {
		return nil, s.end(fmt.Sprintf("%d-%d-*", term, index), err)
	}
	return &snapshotSink{sink, s}, nil
}

// end notes the result of a snapshot, and returns it. It deletes a failed one. id is the snapshot's ID, or a pattern for it.
func (s *Snapshots) end(id string, err error) error {
	s.Disk.recordWrite(time.Now(), "save snapshot", err)
	if err != nil {
		removeUnfinished(s.dir, id)
	}
	return err
}

type snapshotSink struct {
	raft.SnapshotSink
	store *Snapshots
}

// Close implements raft.SnapshotSink.
func (s *snapshotSink) Close() error { return s.store.end(s.ID(), s.SnapshotSink.Close()) }

// Cancel implements raft.SnapshotSink. It fails if a write has failed before.
func (s *snapshotSink) Cancel() error {
	err := s.SnapshotSink.Cancel()
	if err != nil {
		err = s.store.end(s.ID(), err)
	}
	return err
}

// removeUnfinished deletes the unfinished snapshots whose ID matches a pattern. Raft's snapshot store can leave them, with their
// files open. An open file takes space even when it is deleted, so it is emptied first.
func removeUnfinished(dir, id string) {
	unfinished, _ := fs.Glob(os.DirFS(dir), id+".tmp")
	for _, name := range unfinished {
		os.Truncate(filepath.Join(dir, name, "state.bin"), 0)
		os.RemoveAll(filepath.Join(dir, name))
	}
}
