package inspect

import (
	"cmp"
	"errors"
	"fmt"

	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/fsm"
)

// snapshotFindings describes Raft's snapshots in a data directory. There are usually two.
type snapshotFindings struct {
	restored    snapdir.Metadata // of the newest intact snapshot; zero if there is none
	skipped     error            // the damage of the newest snapshot; nil if that is the restored one
	newestIndex uint64           // the highest index of any snapshot, intact or not
	obsolete    []ObsoleteFile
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
		if found.restored.ID != "" {
			found.obsolete = append(found.obsolete, CheckSuperseded(snapshot)...)
			continue
		}

		meta, err := verifyAndRestore(snapshot, tables)
		switch {
		case errors.Is(err, store.ErrDamaged):
			found.obsolete = append(found.obsolete, ObsoleteFile{Path: snapshot.Path, Damage: err})
			found.skipped = cmp.Or(found.skipped, err)
		case err != nil:
			return snapshotFindings{}, err
		default:
			found.restored = meta
		}
	}
	return found, nil
}

// CheckSuperseded verifies a snapshot that is older than an intact one, and returns it if it is of no use as a spare.
func CheckSuperseded(snapshot snapdir.Snapshot) []ObsoleteFile {
	_, err := snapshot.Verify()
	switch {
	case errors.Is(err, snapdir.ErrMissingFile):
		return []ObsoleteFile{{Path: snapshot.Path}} // Raft deletes an old snapshot file by file, which a crash can interrupt.
	case errors.Is(err, store.ErrDamaged):
		return []ObsoleteFile{{Path: snapshot.Path, Damage: err}}
	default:
		return nil // Any other error need not stop the node, which does not read this snapshot.
	}
}

// verifyAndRestore restores a snapshot into tables if it is intact. Raft's checksum does not prove that, because the content may have
// been wrong before Raft received it.
func verifyAndRestore(snapshot snapdir.Snapshot, tables *fsm.FSM) (snapdir.Metadata, error) {
	meta, err := snapshot.Verify()
	if err != nil {
		return snapdir.Metadata{}, err
	}
	err = restore(snapshot, tables)
	switch {
	case errors.Is(err, fsm.ErrNewerSnapshot):
		return snapdir.Metadata{}, fmt.Errorf("%w: snapshot %s: %w", fsm.ErrUnreadable, snapshot.Path, err)
	case errors.Is(err, fsm.ErrBadSnapshot):
		return snapdir.Metadata{}, fmt.Errorf("the snapshot %s is %w: %w", snapshot.Path, store.ErrDamaged, err)
	default:
		return meta, err
	}
}

// restore replaces the content of tables with a snapshot. After an error, tables is unchanged.
func restore(snapshot snapdir.Snapshot, tables *fsm.FSM) error {
	state, err := snapshot.OpenState()
	if err != nil {
		return err
	}
	return tables.Restore(state) // Restore closes the file.
}
