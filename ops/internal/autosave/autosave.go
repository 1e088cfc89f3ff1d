// Package autosave periodically saves snapshots of all tables to a directory and prunes old ones.
//
// Only the leader saves, so a cluster produces one series of snapshots even if every node has the
// feature enabled. Nothing is saved while the tables are unchanged. The time of each snapshot and a
// fingerprint of the tables are part of its file name, so the schedule survives a restart.
package autosave

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/private"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/task"
)

const (
	// maxCheckInterval is the longest time between two checks whether a snapshot is due.
	maxCheckInterval = time.Minute

	// saveTimeout limits the saving of one snapshot.
	saveTimeout = 10 * time.Minute
)

// A Source is the node whose tables are saved.
type Source interface {
	Status() cluster.Status
	SaveSnapshot(ctx context.Context, w io.Writer) error
}

// A Saver saves the automatic snapshots of one node. Set all exported fields before calling Run.
type Saver struct {
	Dir    string
	Every  time.Duration // interval between snapshots
	Keep   int           // number of snapshots to keep; at least 1
	Source Source
	Logger *slog.Logger

	// Warnings reports why snapshots cannot be saved. Followers report an unusable directory too,
	// so that it is noticed before they become the leader.
	Warnings *task.Warnings

	mu    sync.Mutex // guards state
	state api.SnapshotState
}

// State returns the statistics of the Saver. It is safe for concurrent use.
func (s *Saver) State() api.SnapshotState {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.state
	state.Every = s.Every
	return state
}

// Run saves snapshots until ctx ends.
func (s *Saver) Run(ctx context.Context) {
	// A process that was killed while saving may have left its temporary file.
	os.Remove(s.tempPath())

	failure := task.Failure{Setting: "snapshot_dir", Effect: "cannot save snapshots in " + s.Dir}
	task.Every(ctx, min(s.Every, maxCheckInterval), func() {
		status := s.Source.Status()
		isLeader := status.State == "leader" && status.Ready
		err := fsutil.CheckWritable(s.Dir)
		if err == nil && isLeader {
			err = s.saveIfDue(ctx, tablesFingerprint(status.Tables))
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil && isLeader {
			s.recordFailure()
		}
		s.Warnings.Report(failure, err)
	})
}

// saveIfDue saves a snapshot if the newest one is old enough and has another fingerprint.
func (s *Saver) saveIfDue(ctx context.Context, fingerprint string) error {
	files, err := listSnapshots(s.Dir)
	if err != nil {
		return err
	}
	now := time.Now()
	if len(files) > 0 && !files[len(files)-1].savedAt.IsZero() {
		newest := files[len(files)-1]
		if newest.fingerprint == fingerprint {
			s.recordCurrent(now)
			return nil
		}
		s.recordCurrent(newest.savedAt)
		if now.Sub(newest.savedAt) < s.Every {
			return nil
		}
	}

	if err := s.save(ctx, now, fingerprint); err != nil {
		return err
	}
	// The new snapshot is not in files, and counts towards Keep.
	surplus := max(0, len(files)+1-s.Keep)
	for _, file := range files[:surplus] {
		if err := os.Remove(file.path); err != nil {
			return fmt.Errorf("remove old snapshot: %w", err)
		}
	}
	return nil
}

// save writes one snapshot. The file gets its final name only when it is complete.
func (s *Saver) save(ctx context.Context, now time.Time, fingerprint string) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	path := filepath.Join(s.Dir, snapshotName(now, fingerprint))
	err := private.ReplaceFile(path, s.tempPath(), func(file *os.File) error {
		return s.Source.SaveSnapshot(ctx, file)
	})
	if err != nil {
		return err
	}
	s.recordSaved(now)
	s.Logger.Info("automatic snapshot saved", "file", path, "took", time.Since(now).Round(time.Millisecond))
	return nil
}

// tempPath returns the path of an unfinished snapshot. It contains the node's name because several
// nodes may share the directory.
func (s *Saver) tempPath() string {
	return filepath.Join(s.Dir, ".postraft-"+s.Source.Status().Name+".tmp")
}

func (s *Saver) recordSaved(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Saved++
	s.state.Current = at
}

func (s *Saver) recordCurrent(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Current = at
}

func (s *Saver) recordFailure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Failed++
}
