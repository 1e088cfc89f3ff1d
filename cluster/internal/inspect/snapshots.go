package inspect

import (
	"errors"
	"fmt"

	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/fsm"
)

// snapshotFindings describes Raft's snapshots in a data directory. There are usually two.
type snapshotFindings struct {
	restored    snapdir.Metadata // of the newest intact snapshot; zero if there is none
	skipped     error            // the damage of a snapshot that is newer than the restored one; nil if there is none
	newestIndex uint64           // the highest index of any snapshot, intact or not
	damaged     []ObsoleteFile
}

// restoreSnapshot verifies all snapshots, and restores the newest intact one into tables.
func restoreSnapshot(dir store.Dir, tables *fsm.FSM) (snapshotFindings, error) {
	snapshots, err := snapdir.List(dir)
	if err != nil {
		return snapshotFindings{}, err
	}
	var found snapshotFindings
	for _, snapshot := range snapshots {
		found.newestIndex = max(found.newestIndex, snapshot.Index)
		isNeeded := found.restored.ID == ""

		meta, err := snapshot.Verify()
		if errors.Is(err, store.ErrDamaged) {
			found.damaged = append(found.damaged, ObsoleteFile{Path: snapshot.Path, Damage: err})
			if isNeeded {
				found.skipped = err
			}
			continue
		}
		if !isNeeded {
			continue // The node can start even if this snapshot cannot be read.
		}
		if err != nil {
			return snapshotFindings{}, err
		}

		err = restore(snapshot, tables)
		if errors.Is(err, fsm.ErrBadSnapshot) {
			// The checksum shows that the file is as it was written, so its format must be newer than this program.
			return snapshotFindings{}, fmt.Errorf("%w: %w", fsm.ErrUnreadable, err)
		}
		if err != nil {
			return snapshotFindings{}, err
		}
		found.restored = meta
	}
	return found, nil
}

// restore replaces the content of tables with a snapshot. After an error, tables is unchanged.
func restore(snapshot snapdir.Snapshot, tables *fsm.FSM) error {
	state, err := snapshot.OpenState()
	if err != nil {
		return err
	}
	if err := tables.Restore(state); err != nil { // Restore closes the file.
		return fmt.Errorf("snapshot %s: %w", snapshot.Path, err)
	}
	return nil
}
