package cluster

// This file keeps Raft's newest snapshot readable while the node runs. A leader sends that snapshot to every node that joins or has
// fallen far behind. Raft does not cope with damage to it:
//
//   - If the content is damaged, Raft retries the same file forever.
//   - If the metadata is unreadable, Raft sends an older snapshot over and over, because the log no longer continues that one.
//   - If the index in the metadata is wrong, the receiver skips log entries.
//
// The tables in memory are still intact, so the remedy is always to take a new snapshot.

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
)

// snapshotCheckInterval is how often a node checks the metadata of its newest snapshot, which it needs for its own next start.
const snapshotCheckInterval = time.Minute

// checkedSnapshots is the snapshot store that Raft uses.
type checkedSnapshots struct {
	raft.SnapshotStore
	dir          store.Dir
	raft         atomic.Pointer[raft.Raft] // nil while Raft is starting
	unreadableCh chan struct{}             // is signalled when the newest snapshot has turned out to be unreadable
}

// List implements raft.SnapshotStore. It returns only the newest snapshot, and fails if that is missing or has damaged metadata.
func (s *checkedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	newest, err := s.listNewest()
	if errors.Is(err, store.ErrDamaged) {
		wait.Wake(s.unreadableCh)
	}
	return newest, err
}

func (s *checkedSnapshots) listNewest() ([]*raft.SnapshotMeta, error) {
	expected := s.lastStoredIndex()
	snapshots, err := snapdir.List(s.dir)
	if err != nil {
		return nil, err
	}
	if len(snapshots) == 0 && expected == 0 {
		return nil, nil
	}
	if len(snapshots) == 0 || snapshots[0].Index < expected {
		return nil, fmt.Errorf("%s is %w: the snapshot of entry %d is missing", s.dir, store.ErrDamaged, expected)
	}
	meta, err := snapshots[0].ReadMetadata()
	if err != nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{&meta.SnapshotMeta}, nil
}

// lastStoredIndex returns the index of the snapshot that Raft has stored last, or 0 if it knows of none.
func (s *checkedSnapshots) lastStoredIndex() uint64 {
	r := s.raft.Load()
	if r == nil {
		return 0
	}
	index, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64) // Raft has formatted the number.
	return index
}

// Open implements raft.SnapshotStore. The underlying store verifies the checksum of the content.
func (s *checkedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := s.SnapshotStore.Open(id)
	if err != nil {
		wait.Wake(s.unreadableCh)
	}
	return meta, content, err
}

// keepSnapshotReadable replaces the newest snapshot whenever it turns out to be unreadable, until the node ends.
func (r *raftNode) keepSnapshotReadable() {
	ticker := time.NewTicker(snapshotCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.snapshots.unreadableCh:
		case <-ticker.C:
			if _, err := r.snapshots.listNewest(); !errors.Is(err, store.ErrDamaged) {
				continue
			}
		}
		r.logger.Warn("a Raft snapshot is damaged or unreadable; taking a new one; check the disk", "dir", r.disk.Dir.Path(store.SnapshotDir))
		if err := r.replaceSnapshot(); err != nil && r.ctx.Err() == nil {
			r.logger.Error("cannot replace the damaged Raft snapshot", "err", err)
		}
		// Raft may have retried the old snapshot meanwhile, which is no reason to take yet another one.
		select {
		case <-r.snapshots.unreadableCh:
		default:
		}
	}
}

// replaceSnapshot takes a new snapshot, and only then removes the damaged ones.
func (r *raftNode) replaceSnapshot() error {
	previous, err := snapdir.List(r.disk.Dir)
	if err != nil {
		return err
	}
	if err := r.await(r.ctx, r.Snapshot()); err != nil {
		return err
	}
	var damaged []inspect.ObsoleteFile
	for _, snapshot := range previous {
		damaged = append(damaged, inspect.CheckSuperseded(snapshot)...)
	}
	return disk.RemoveObsolete(r.disk.Dir, damaged, r.logger)
}
