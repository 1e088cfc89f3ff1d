package disk

// This file moves the Raft state of a damaged node out of the way, so that the node can rejoin its cluster with an empty log and a new
// ID. The files go into a subdirectory such as "damaged-20270101T120000Z", which only the operator deletes. Everything else stays in
// place, in particular the copy of the tables from which Postfix is answered while the node catches up.
//
// The subdirectory gets its final name last. If the process crashes before that, the next start finishes the move.

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/dict/base/private"
)

const (
	damagedDirLayout = "damaged-20060102T150405Z" // for time.Format
	unfinishedDir    = "damaged.tmp"

	// repairFile, inside such a subdirectory, describes the damage. It exists only if the node has set its data aside automatically.
	repairFile = "repair"
)

// repairInterval is the minimum time between two automatic repairs. A disk that fails more often needs a person.
const repairInterval = 24 * time.Hour

// A Repair records that a node has replaced its damaged data automatically.
type Repair struct {
	Time   time.Time
	Damage string // what the inspection found
	KeptIn string // the directory with the damaged files
}

// IsRecent reports whether the repair happened within the last day. Deleting the damaged files ends that period early, because it shows
// that an operator has dealt with the cause.
func (r Repair) IsRecent() bool {
	return time.Since(r.Time).Abs() < repairInterval && store.Dir(r.KeptIn).Has(repairFile)
}

// lastRepair returns the latest repair, or the zero Repair if there was none.
func lastRepair(dir store.Dir) (Repair, error) {
	entries, err := os.ReadDir(string(dir))
	if err != nil {
		return Repair{}, err
	}
	for _, entry := range slices.Backward(entries) {
		kept := store.Dir(dir.Path(entry.Name()))
		repairedAt, err := time.Parse(damagedDirLayout, entry.Name())
		if err != nil || !kept.Has(repairFile) {
			continue
		}
		damage, err := kept.Read(repairFile)
		if err != nil {
			damage = err.Error() // The description is not worth a failed start.
		}
		return Repair{Time: repairedAt, Damage: damage, KeptIn: string(kept)}, nil
	}
	return Repair{}, nil
}

// beginSetAside creates the subdirectory. From then on, the node never uses its old state again.
func beginSetAside(dir store.Dir) (store.Dir, error) {
	target := dir.Path(unfinishedDir)
	if err := os.Mkdir(target, 0o700); err != nil {
		return "", fmt.Errorf("set the damaged data aside: %w", err)
	}
	return store.Dir(target), private.SyncDir(string(dir))
}

// finishSetAside moves the files. It does nothing unless beginSetAside has been called, by this process or by one that has crashed.
func finishSetAside(cfg Config) error {
	if !cfg.Dir.Has(unfinishedDir) {
		return nil
	}
	// Without this mark, an empty node could form a second cluster.
	if err := cfg.Dir.Write(store.RejoinMark, "the data was damaged"); err != nil {
		return err
	}
	target := store.Dir(cfg.Dir.Path(unfinishedDir))
	// A full disk or a crash may have kept an automatic repair from recording its cause.
	if !cfg.Dir.Has(store.DiscardMark) && !target.Has(repairFile) {
		if err := target.Write(repairFile, "the agent's log names the damaged file"); err != nil {
			return err
		}
	}
	for _, file := range store.StateFiles() {
		err := os.Rename(cfg.Dir.Path(file), target.Path(file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("set the damaged data aside: %w", err)
		}
	}
	if err := private.SyncDir(string(target)); err != nil {
		return err
	}

	keptIn := unusedPath(cfg.Dir, damagedDirLayout)
	if err := os.Rename(string(target), keptIn); err != nil {
		return fmt.Errorf("set the damaged data aside: %w", err)
	}
	cfg.Logger.Warn("the damaged data was set aside, and the tables will be fetched from the cluster; check the disk", "kept_in", keptIn)
	return private.SyncDir(string(cfg.Dir))
}

// setUnreadableAside moves a single file that the node does not need, for example to "unreadable-20270101T120000Z.applied".
func setUnreadableAside(dir store.Dir, file inspect.ObsoleteFile, logger *slog.Logger) error {
	keptAs := dir.Path(time.Now().UTC().Format("unreadable-20060102T150405Z.") + filepath.Base(file.Path))
	logger.Warn("moving an unreadable file aside, which this node does not need; check the disk", "err", file.Damage, "kept_as", keptAs)
	return os.Rename(file.Path, keptAs)
}

// unusedPath returns the path whose name is the current second in a layout of time.Format, or the next second that is free.
func unusedPath(dir store.Dir, layout string) string {
	at := time.Now().UTC()
	for dir.Has(at.Format(layout)) {
		at = at.Add(time.Second)
	}
	return dir.Path(at.Format(layout))
}
