// Package autosave periodically saves snapshots of all tables to a directory and prunes old ones.
//
// Every node with the feature enabled saves its own series, so that losing one disk does not lose the
// backups. Nothing is saved while the tables are unchanged. The time of each snapshot and a fingerprint
// of the tables are part of its file name, so the schedule survives a restart, and nodes that share a
// directory produce one series together.
//
// A cluster without entries saves nothing. It is typically a new one that waits for a restore, and the
// operator will reach for the newest file.
package autosave

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/safefile"
	"postraft/ops/api"
	"postraft/ops/internal/support/fsutil"
	"postraft/ops/internal/support/task"
)

const (
	// maxCheckInterval is the longest time between two checks whether a snapshot is due.
	maxCheckInterval = time.Minute

	// readyCheckInterval replaces maxCheckInterval while the node is not ready, as after its start.
	readyCheckInterval = time.Second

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

	// Warnings reports why snapshots cannot be saved.
	Warnings *task.Warnings

	mu    sync.Mutex // guards state
	state api.SnapshotState
}

// State returns the statistics of the Saver. It is safe for concurrent use.
func (s *Saver) State() api.SnapshotState {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.state
	state.Dir = s.Dir
	state.Every = s.Every
	if !state.Newest.IsZero() {
		state.AgeSeconds = new(time.Since(state.Newest).Seconds())
	}
	return state
}

// Run saves snapshots until ctx ends.
func (s *Saver) Run(ctx context.Context) {
	// A process that was killed while saving may have left its temporary file.
	os.Remove(s.tempPath())

	failure := task.Failure{Setting: "snapshot_dir", Effect: "cannot save snapshots in " + s.Dir}
	for ctx.Err() == nil {
		status := s.Source.Status()
		err := s.check(ctx, status)
		if ctx.Err() != nil {
			return
		}
		if err != nil && status.Ready {
			s.recordFailure()
		}
		s.Warnings.Report(failure, err)

		interval := maxCheckInterval
		if !status.Ready {
			interval = readyCheckInterval
		}
		task.Sleep(ctx, min(s.Every, interval))
	}
}

// check saves a snapshot if the newest one is old enough and has another fingerprint.
func (s *Saver) check(ctx context.Context, status cluster.Status) error {
	files, listErr := listSnapshots(s.Dir)
	var newest snapshotFile
	if len(files) > 0 {
		newest = files[len(files)-1]
	}
	s.recordNewest(newest.savedAt)
	if err := fsutil.CheckWritable(s.Dir); err != nil {
		return err
	}
	if listErr != nil {
		return listErr
	}

	// The tables of a node that is still catching up must not displace good snapshots.
	if !status.Ready {
		return nil
	}
	now := time.Now()
	fingerprint := tablesFingerprint(status.Tables)
	isSaved := !newest.savedAt.IsZero() && newest.fingerprint == fingerprint
	if isSaved || cluster.InventoryOf(status.Tables).IsEmpty() {
		// Without a leader, this node cannot know whether the cluster has changed the tables.
		if status.Leader != "" {
			s.recordCurrent(now)
		}
		return nil
	}
	if now.Sub(newest.savedAt) < s.Every {
		return nil
	}

	if err := s.save(ctx, now, fingerprint); err != nil {
		return err
	}
	// The new snapshot is not in files, and counts towards Keep.
	surplus := max(0, len(files)+1-s.Keep)
	return removeSnapshots(files[:surplus])
}

func removeSnapshots(files []snapshotFile) error {
	for _, file := range files {
		// Another node that shares the directory may have been faster.
		err := os.Remove(file.path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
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
	options := safefile.Options{IfExists: safefile.Overwrite, TempName: filepath.Base(s.tempPath())}
	err := safefile.WriteFunc(path, options, func(file *os.File) error {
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
	s.state.Newest = at
	s.state.Current = at
}

// recordNewest records the time of the newest file in the directory, which is zero if there is none.
func (s *Saver) recordNewest(savedAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Newest = savedAt
	if savedAt.After(s.state.Current) {
		s.state.Current = savedAt
	}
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
