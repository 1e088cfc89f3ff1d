// Package autosave periodically saves snapshots of all tables to a directory and prunes old ones.
//
// Every node with the feature enabled saves its own series, so that losing one disk does not lose the
// backups. Nothing is saved while the tables are unchanged. The time of each snapshot and a fingerprint
// of the tables are part of its file name, so the schedule survives a restart, and nodes that share a
// directory produce one series together.
//
// Bans and caches change all the time, and would soon displace the snapshot from before a mistake. So pruning starts with the
// snapshots whose permanent entries another one has too; see surplusSnapshots.
//
// A cluster without entries saves nothing, and one with only bans and caches adds nothing to a series that has more. Such a
// cluster is typically a new one that waits for a restore, and the operator will reach for the newest file.
package autosave

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/dict/base/safefile"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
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
	Status() nodestatus.Status
	SaveSnapshot(ctx context.Context, w io.Writer) error

	// PermanentTables describes the tables of one state. Each Digest covers only the permanent values.
	PermanentTables() []fsm.TableInfo
}

// A Saver saves the automatic snapshots of one node. Set all exported fields before calling Run.
type Saver struct {
	Dir    string
	Every  time.Duration // interval between snapshots
	Keep   int           // number of snapshots to keep; at least 1
	Group  string        // name or ID of the group that may read the snapshots; empty for none
	Source Source
	Logger *slog.Logger

	// Warnings reports why snapshots cannot be saved.
	Warnings *task.Warnings

	// Only Run uses these.
	inspected inspection // of the newest snapshot
	verifier  *verifier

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
	s.verifier = newVerifier(s.Every, s.Logger)

	failure := task.Failure{Setting: "snapshot_dir", Effect: "cannot save snapshots in " + s.Dir}
	sharingFailure := task.Failure{Setting: "snapshot_group", Effect: "group " + s.Group + " cannot read the snapshots in " + s.Dir}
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
		if s.Group != "" {
			s.Warnings.Report(sharingFailure, shareSnapshots(s.Dir, s.Group))
		}

		interval := maxCheckInterval
		if !status.Ready {
			interval = readyCheckInterval
		}
		wait.Sleep(ctx, min(s.Every, interval))
	}
}

// check saves a snapshot if the newest intact one is old enough and has another fingerprint.
func (s *Saver) check(ctx context.Context, status nodestatus.Status) error {
	files, listErr := listSnapshots(s.Dir)
	s.verifier.forgetAllExcept(files)
	newest := newestIntact(files, s.verifier)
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
	tables := s.Source.PermanentTables()
	fingerprint := tablesFingerprint(tables)
	isSaved := !newest.savedAt.IsZero() && newest.fingerprint == fingerprint
	if isSaved || s.awaitsRestore(tables, newest) {
		// Without a leader, this node cannot know whether the cluster has changed the tables.
		if status.Leader != "" {
			s.recordCurrent(now)
		}
		return nil
	}
	if now.Sub(newest.savedAt) < s.Every {
		return nil
	}

	next := snapshotFile{
		path:        filepath.Join(s.Dir, snapshotName(now, fingerprint)),
		fingerprint: fingerprint,
		savedAt:     now,
	}
	if err := s.save(ctx, next); err != nil {
		return err
	}
	// A damaged file from the same second had the same name, and has just been overwritten.
	files = slices.DeleteFunc(files, func(file snapshotFile) bool { return file.path == next.path })
	return removeSnapshots(surplusSnapshots(append(files, next), s.Keep, s.verifier))
}

type inspection struct {
	path    string
	content api.BackupContent
}

// awaitsRestore reports whether the tables are so empty that their snapshot must not follow the newest one.
func (s *Saver) awaitsRestore(tables []fsm.TableInfo, newest snapshotFile) bool {
	content := api.BackupContentOf(tables)
	if content != api.TransientEntries || newest.path == "" {
		return content == api.NoEntries
	}
	if s.inspected.path != newest.path {
		s.inspected = inspection{path: newest.path, content: readContent(newest.path)}
	}
	return s.inspected.content > content
}

func removeSnapshots(files []snapshotFile) error {
	for _, file := range files {
		// Another node that shares the directory may have been faster.
		if err := fsutil.Remove(file.path); err != nil {
			return fmt.Errorf("remove old snapshot: %w", err)
		}
	}
	return nil
}

// save writes one snapshot. The file gets its final name only when it is complete.
func (s *Saver) save(ctx context.Context, next snapshotFile) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	options := safefile.Options{IfExists: safefile.Overwrite, TempName: filepath.Base(s.tempPath())}
	err := safefile.WriteFunc(next.path, options, func(file *os.File) error {
		return s.Source.SaveSnapshot(ctx, file)
	})
	if err != nil {
		return err
	}
	s.recordSaved(next.savedAt)
	s.Logger.Info("automatic snapshot saved", "file", next.path, "took", time.Since(next.savedAt).Round(time.Millisecond))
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

// recordNewest records the time of the newest intact file in the directory, which is zero if there is none.
func (s *Saver) recordNewest(savedAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// If the previous newest file is damaged or gone, the backup is only as current as this one. File names have whole seconds.
	isPreviousLost := savedAt.Before(s.state.Newest.Truncate(time.Second))
	s.state.Newest = savedAt
	if isPreviousLost || savedAt.After(s.state.Current) {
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
