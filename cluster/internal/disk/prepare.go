package disk

// This file decides what a starting node does with its data directory. It inspects first, and only then writes:
//
//	Finding                                        Action
//	intact, or only the last write is torn         start
//	only files that others replace are damaged     delete those, and start
//	damaged, and the leader agrees to a repair     set the data aside, and start as a new node
//	damaged otherwise                              stop, and change nothing

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster/internal/event"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/private"
	"postraft/fsm"
)

// A DamageError says that a data directory is damaged, and has been left unchanged. It wraps store.ErrDamaged.
type DamageError struct {
	Report   *inspect.Report
	Obstacle error // why the node cannot repair itself
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%v; it cannot be repaired automatically: %v; nothing was changed", e.Report.Damage, e.Obstacle)
}

func (e *DamageError) Unwrap() error {
	return e.Report.Damage
}

// finishReset carries out a reset or a repair that was decided before this start. It returns the reason for a reset, or "".
func finishReset(cfg Config) (reason string, err error) {
	// A reset deletes the old data once the node has caught up. Damaged data is kept instead, because nobody could save it beforehand.
	if cfg.Dir.Has(store.DiscardMark) && cfg.Dir.Has(store.ReadyMark) && !cfg.Dir.Has(unfinishedDir) && !passesInspection(cfg.Dir) {
		if _, err := beginSetAside(cfg.Dir); err != nil {
			return "", err
		}
	}
	if err := finishSetAside(cfg); err != nil {
		return "", err
	}
	return cfg.Dir.Prepare(cfg.Logger)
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
		return fsm.New(options), 0, repair(cfg, report)
	}
	return tables, report.SnapshotIndex, RemoveObsolete(report, cfg.Logger)
}

// RemoveObsolete deletes the files that an inspection without damage has found to be obsolete.
func RemoveObsolete(report *inspect.Report, logger *slog.Logger) error {
	for _, file := range report.Obsolete {
		if file.Damage != nil {
			logger.Warn("deleting a damaged file, whose content is intact in other files; check the disk", "err", file.Damage)
		}
		if err := os.RemoveAll(file.Path); err != nil {
			return err
		}
		if err := private.SyncDir(filepath.Dir(file.Path)); err != nil {
			return err
		}
	}
	return nil
}

// repair sets the damaged data aside if that is safe. Otherwise it returns a DamageError.
func repair(cfg Config, report *inspect.Report) error {
	if err := obtainConsent(cfg, report); err != nil {
		return &DamageError{Report: report, Obstacle: err}
	}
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
	cfg.Logger.Error("the data directory is damaged", "err", report.Damage)
	return cfg.RequestRepair(report.ServerID)
}
