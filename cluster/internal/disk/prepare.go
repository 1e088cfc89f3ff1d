package disk

// This file decides what a starting node does with its data directory. It inspects first, and only then writes:
//
//	Finding                                        Action
//	intact, or only the last write is torn         start
//	only redundant files are damaged               remove those, and start
//	damaged, and the leader agrees to a repair     set the data aside, and start as a new node
//	damaged otherwise                              stop, and change nothing
//
// A repair is automatic, and keeps the damaged files. A reset is requested beforehand through store.DiscardMark, for example by
// "agent --reset", and deletes the old files once the node has caught up. After either, the node joins with a new ID and no tables.

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/internal/event"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/private"
	"postraft/fsm"
)

// finishReset carries out a reset or a repair that was decided before this start. It returns the reason for a reset, or "".
func finishReset(cfg Config) (reason string, err error) {
	// Damaged data is kept even by a reset, because it may contain writes that exist nowhere else.
	if isResetAboutToBegin(cfg.Dir) && !passesInspection(cfg.Dir) {
		if _, err := beginSetAside(cfg.Dir); err != nil {
			return "", err
		}
	}
	if err := finishSetAside(cfg); err != nil {
		return "", err
	}
	return cfg.Dir.Prepare(cfg.Logger) // Prepare performs the reset.
}

// isResetAboutToBegin reports whether a node with tables is to be reset, and no file has been moved yet. The remains of an interrupted
// reset would look damaged. They lack the ready mark, because that is moved before the data.
func isResetAboutToBegin(dir store.Dir) bool {
	hasBegun := !dir.Has(store.ReadyMark) || dir.Has(unfinishedDir)
	return dir.Has(store.DiscardMark) && !hasBegun
}

// passesInspection reports whether a directory is free of damage. Data that a newer version has written is not damaged.
func passesInspection(dir store.Dir) bool {
	report, err := inspect.Inspect(dir, fsm.New(fsm.Options{}))
	if err != nil {
		return errors.Is(err, fsm.ErrUnreadable)
	}
	return report.Damage == nil
}

// inspectOrRepair leaves the directory in a state that Raft can open. It returns a state machine with the newest snapshot, and the index
// of that snapshot. After a repair, the state machine is empty.
func inspectOrRepair(cfg Config, options fsm.Options) (tables *fsm.FSM, snapshotIndex uint64, err error) {
	tables = fsm.New(options)
	report, err := inspect.Inspect(cfg.Dir, tables)
	if err != nil {
		return nil, 0, err
	}
	if report.Damage != nil {
		if err := repair(cfg, report); err != nil {
			return nil, 0, err
		}
		return fsm.New(options), 0, nil
	}
	if report.IsTorn {
		cfg.Logger.Info("the log ends with an incomplete write, which is discarded", "last_intact", report.Last.Index)
	}
	if err := RemoveObsolete(cfg.Dir, report.Obsolete, cfg.Logger); err != nil {
		return nil, 0, err
	}
	return tables, report.SnapshotIndex, nil
}

// RemoveObsolete removes files that the node does not need. It deletes them, unless they are unreadable: a read error may end, and
// the file may then be the last good copy on a failing disk.
func RemoveObsolete(dir store.Dir, files []inspect.ObsoleteFile, logger *slog.Logger) error {
	for _, file := range files {
		if err := removeFile(dir, file, logger); err != nil {
			return err
		}
		if err := private.SyncDir(filepath.Dir(file.Path)); err != nil {
			return err
		}
	}
	return nil
}

func removeFile(dir store.Dir, file inspect.ObsoleteFile, logger *slog.Logger) error {
	if errors.Is(file.Damage, diskread.ErrUnreadable) {
		return setUnreadableAside(dir, file, logger)
	}
	if file.Damage != nil {
		logger.Warn("deleting a damaged file, whose content is intact in other files; check the disk", "err", file.Damage)
	}
	return os.RemoveAll(file.Path)
}

// repair sets the damaged data aside if that is safe. Otherwise it changes nothing, and its error wraps store.ErrDamaged.
func repair(cfg Config, report *inspect.Report) error {
	if err := obtainConsent(cfg, report); err != nil {
		return fmt.Errorf("%w; it cannot be repaired automatically: %v; nothing was changed", report.Damage, err)
	}
	cfg.Logger.Error("the data directory is damaged", "err", report.Damage)
	target, err := beginSetAside(cfg.Dir)
	if err != nil {
		return err
	}
	if err := target.Write(repairFile, report.Damage.Error()); err != nil {
		return err
	}
	cfg.Events.Add(event.Healed)
	return finishSetAside(cfg)
}

// obtainConsent checks the local conditions for a repair, and then asks the leader. It returns nil if the repair may begin.
func obtainConsent(cfg Config, report *inspect.Report) error {
	if trust.NameOf(report.ServerID) != cfg.NodeName {
		return fmt.Errorf("it has no valid ID for a node named %s", cfg.NodeName)
	}
	previous, err := lastRepair(cfg.Dir)
	if err != nil {
		return err
	}
	if previous.IsRecent() {
		return fmt.Errorf("it was already repaired at %s, so the disk is probably failing", previous.Time.Local().Format(time.DateTime))
	}
	return cfg.RequestRepair(report.ServerID)
}
