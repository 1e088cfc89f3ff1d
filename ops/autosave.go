package ops

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/private"
)

// A SnapshotSource is the node that AutoSnapshots saves.
type SnapshotSource interface {
	Status() cluster.Status
	SaveSnapshot(ctx context.Context, w io.Writer) error
}

// AutoSnapshots saves snapshots of the tables in a directory at regular intervals. Only the leader does so. If all nodes
// have it enabled, the cluster saves one snapshot at a time.
type AutoSnapshots struct {
	Dir    string
	Every  time.Duration // interval between snapshots
	Keep   int           // number of snapshots to keep; at least 1
	Source SnapshotSource
	Logger *slog.Logger

	Warnings *Warnings // says why no snapshot can be saved, also on nodes that do not lead

	mu    sync.Mutex // guards state
	state SnapshotState
}

// SnapshotState is the state of automatic snapshots.
type SnapshotState struct {
	Saved, Failed uint64 // number of attempts
	Every         time.Duration

	// Current is the last time at which the newest snapshot was known to have all changes. That is when it was saved, or when
	// the tables were last found unchanged since then. It is zero if this node has not led yet.
	Current time.Time
}

const saveTimeout = 10 * time.Minute

// State returns the state of the automatic snapshots. It may be called from any goroutine.
func (a *AutoSnapshots) State() SnapshotState {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state.Every = a.Every
	return a.state
}

func (a *AutoSnapshots) set(change func(*SnapshotState)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.state)
}

// Run saves snapshots until ctx ends. The times of the last snapshots are in the names of the files, so that a restart does
// not change the interval.
func (a *AutoSnapshots) Run(ctx context.Context) {
	os.Remove(a.unfinished()) // a killed process can have left it
	every(ctx, min(a.Every, time.Minute), func() {
		err := CheckWritable(a.Dir)
		if s := a.Source.Status(); s.State == "leader" && s.Ready {
			if err == nil {
				err = a.saveIfDue(ctx, &s)
			}
			if err != nil && ctx.Err() == nil {
				a.set(func(s *SnapshotState) { s.Failed++ })
			}
		}
		if ctx.Err() == nil {
			a.Warnings.Set("snapshot_dir: no snapshots are saved in "+a.Dir, err)
		}
	})
}

// saveIfDue saves a snapshot if the last one is old enough and the tables have changed since.
func (a *AutoSnapshots) saveIfDue(ctx context.Context, s *cluster.Status) error {
	files, err := a.files()
	if err != nil {
		return err
	}
	now, tables := time.Now(), tablesVersion(s)
	if len(files) > 0 {
		last := files[len(files)-1]
		unchanged := last.tables == tables && !last.at.IsZero()
		if unchanged {
			last.at = now
		}
		if !last.at.IsZero() {
			a.set(func(s *SnapshotState) { s.Current = last.at })
		}
		if unchanged || now.Sub(last.at) < a.Every {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	path := filepath.Join(a.Dir, "postraft-"+now.UTC().Format(snapshotTime)+"-"+tables+".snapshot")
	save := func(f *os.File) error { return a.Source.SaveSnapshot(ctx, f) }
	if err := private.ReplaceFile(path, a.unfinished(), save); err != nil {
		return err
	}
	a.set(func(s *SnapshotState) { s.Saved, s.Current = s.Saved+1, now })
	a.Logger.Info("automatic snapshot saved", "file", path, "took", time.Since(now).Round(time.Millisecond))
	for _, old := range files[:max(0, len(files)+1-a.Keep)] {
		if err := os.Remove(old.path); err != nil {
			return fmt.Errorf("remove old snapshot: %w", err)
		}
	}
	return nil
}

// unfinished returns the path of the file to which this node writes a snapshot. It gets its true name when it is complete.
func (a *AutoSnapshots) unfinished() string {
	return filepath.Join(a.Dir, ".postraft-"+a.Source.Status().Name+".tmp")
}

// tablesVersion identifies the content of all tables, for the name of a snapshot file. It consists of the index of the
// last change of any table, and a checksum of the names and versions of all tables. The checksum also changes when a
// table is dropped.
func tablesVersion(s *cluster.Status) string {
	last, all := uint64(0), fnv.New32a()
	for _, t := range s.Tables {
		last = max(last, t.Version)
		fmt.Fprintf(all, "%s %d\n", t.Name, t.Version)
	}
	return fmt.Sprintf("%d-%08x", last, all.Sum32())
}

// A snapshotFile is a snapshot in the directory.
type snapshotFile struct {
	path   string
	at     time.Time
	tables string // result of tablesVersion
}

const snapshotTime = "20060102T150405Z"

// snapshotName matches the names that AutoSnapshots makes. Other files belong to somebody else and must not be removed.
var snapshotName = regexp.MustCompile(`^postraft-([0-9]{8}T[0-9]{6}Z)-([0-9].*)\.snapshot$`)

// files returns the snapshots in the directory, oldest first. A snapshot from the future was saved while the clock was
// wrong, and gets the zero time.
func (a *AutoSnapshots) files() (files []snapshotFile, err error) {
	entries, err := os.ReadDir(a.Dir)
	for _, e := range entries {
		if m := snapshotName.FindStringSubmatch(e.Name()); m != nil {
			at, _ := time.Parse(snapshotTime, m[1])
			if at.After(time.Now()) {
				at = time.Time{}
			}
			files = append(files, snapshotFile{filepath.Join(a.Dir, e.Name()), at, m[2]})
		}
	}
	slices.SortStableFunc(files, func(a, b snapshotFile) int { return a.at.Compare(b.at) })
	return files, err
}
