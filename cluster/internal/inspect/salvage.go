package inspect

// This file extracts the newest possible tables from a data directory, for a backup. It accepts more than a starting node does, because
// the tables do not depend on the ID, on the votes, on the metadata of a snapshot, or on log entries that a snapshot has replaced.

import (
	"errors"
	"io/fs"
	"slices"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/diskread"
	"postraft/cluster/internal/raftfsm"
	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/fsm"
)

// Salvaged is the result of Salvage.
type Salvaged struct {
	*Report
	State *fsm.State

	// Index is the last entry up to which State is complete. Writes are missing if it is less than Report.Reached.
	Index uint64

	// EndsAtInvalidEntry says that the log has an invalid entry directly after Index.
	EndsAtInvalidEntry bool
}

// Salvage inspects a data directory, and returns its newest complete state. That includes the entries after the one which the node has
// recorded as applied, because that record is not synced, and can lag behind acknowledged writes.
//
// The caller must hold the directory's Lock.
func Salvage(dir store.Dir) (*Salvaged, error) {
	log, err := openLog(dir)
	if err != nil {
		return nil, err
	}
	defer log.close()

	tables := fsm.New(fsm.Options{})
	report, err := inspect(dir, log, tables)
	if err != nil {
		return nil, err
	}
	position, err := restoreNewestReadable(dir, report.SnapshotIndex, tables)
	if err != nil {
		return nil, err
	}
	if state := tables.State(); state.Index > position.Index {
		position = consensus.Position{Index: state.Index, Term: state.Term}
	}
	index, err := log.applyAfter(position, tables)
	if errors.Is(err, diskread.ErrUnreadable) {
		report.Damage = err // A failing disk can lose an entry that was readable a moment ago.
	} else if err != nil {
		return nil, err
	}
	return &Salvaged{
		Report:             report,
		State:              tables.State(),
		Index:              index,
		EndsAtInvalidEntry: log.hasInvalidEntryAfter(index),
	}, nil
}

// restoreNewestReadable tries to improve on the newest intact snapshot, which tables already contains. The tables in a snapshot have
// checksums of their own, so a newer snapshot is usable if only its metadata is damaged. The result is the position of the snapshot
// that tables contains afterwards.
func restoreNewestReadable(dir store.Dir, intactIndex uint64, tables *fsm.FSM) (consensus.Position, error) {
	snapshots, err := snapdir.List(dir)
	if errors.Is(err, diskread.ErrUnreadable) {
		return consensus.Position{}, nil // The log may still begin with the first entry.
	}
	if err != nil {
		return consensus.Position{}, err
	}
	for _, snapshot := range snapshots { // The newest comes first.
		position := consensus.Position{Index: snapshot.Index, Term: snapshot.Term}
		if snapshot.Index <= intactIndex {
			return position, nil
		}
		err := restore(snapshot, tables)
		if err == nil {
			return position, nil
		}
		isDamaged := errors.Is(err, fsm.ErrBadSnapshot) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, diskread.ErrUnreadable)
		if !isDamaged {
			return consensus.Position{}, err
		}
	}
	return consensus.Position{}, nil
}

// applyAfter applies the intact entries after a position, up to the first one that is missing. It returns the index that it has reached,
// also after a read error.
func (l *raftLog) applyAfter(position consensus.Position, tables *fsm.FSM) (uint64, error) {
	for _, s := range l.segments {
		for _, record := range slices.Concat(s.Prefix, s.AfterInvalid) {
			// An entry of an older term was never committed. It remains if the node crashed while a snapshot replaced its log.
			if record.Index != position.Index+1 || record.Term < position.Term {
				continue
			}
			entry, err := record.Read()
			if err != nil {
				return position.Index, err
			}
			tables.Apply(raftfsm.Entry(entry))
			if err := tables.Err(); err != nil {
				return 0, err
			}
			position = consensus.Position{Index: record.Index, Term: record.Term}
		}
	}
	return position.Index, nil
}
