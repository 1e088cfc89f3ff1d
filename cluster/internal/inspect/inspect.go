// Package inspect examines the data directory of a stopped node without changing it. Starting, recovering and resetting a node all
// begin here, so that nothing is deleted or truncated before it is known to be dispensable.
//
// A node's tables consist of a snapshot and the log entries after it. The log may end with an invalid entry for two reasons: a crash
// has interrupted the last write, which is harmless, or the disk has damaged an acknowledged write. A checksum cannot tell them apart
// (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018). So the inspection collects evidence of how far
// the log once reached:
//
//   - the watermark, a file with the index of the last entry that the node has applied;
//   - the index in the name of each snapshot, even of a damaged one;
//   - intact entries that follow the invalid one.
//
// The directory is damaged if an intact snapshot and the log no longer reach that far. It is also damaged if the node's ID or its
// record of votes is lost, because the node could then vote twice in one election. A file that stays unreadable counts as lost; see
// package diskread.
package inspect

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/diskread"
	"postraft/cluster/store"
	"postraft/fsm"
)

// A Report is the result of an inspection. For a damaged directory, it describes the parts that are still readable.
type Report struct {
	// Damage says why the node must not use the directory. It wraps store.ErrDamaged, and is nil if the directory is usable.
	Damage error

	// Obsolete lists the files that must be removed before Raft opens a usable directory. They contain nothing that the node needs.
	Obsolete []ObsoleteFile

	HasState bool          // false if the node has never been part of a cluster
	ServerID string        // empty if it is missing or malformed
	Servers  []raft.Server // of the newest Raft configuration

	SnapshotIndex uint64             // of the newest intact snapshot; 0 if there is none
	Watermark     uint64             // entries up to this index are committed, and later ones may be
	Last          consensus.Position // the last entry up to which that snapshot and the log are complete
	Reached       uint64             // the highest index that the node is known to have stored

	// MayReachFurther says that a read error may hide entries after Reached.
	MayReachFurther bool

	// IsTorn says that an invalid entry follows Last. In a usable directory, it is a write that a crash has interrupted.
	IsTorn bool
}

// An ObsoleteFile is a file or directory that the node no longer needs.
type ObsoleteFile struct {
	Path   string
	Damage error // nil if the file was merely left behind by a crash
}

// Inspect examines a data directory, and restores its newest intact snapshot into tables. The caller must hold the directory's Lock.
//
// Damage is reported in the result. An error means that the inspection was not possible, for example because a permission was denied.
// It wraps fsm.ErrUnreadable if a newer version has written the snapshot.
func Inspect(dir store.Dir, tables *fsm.FSM) (*Report, error) {
	log, err := openLog(dir)
	if err != nil {
		return nil, err
	}
	defer log.close()
	return inspect(dir, log, tables)
}

// inspect also returns a report if a read error ends the examination, for example because the snapshots cannot be listed.
func inspect(dir store.Dir, log *raftLog, tables *fsm.FSM) (*Report, error) {
	report, err := examineFiles(dir, log, tables)
	if errors.Is(err, diskread.ErrUnreadable) {
		id, _ := dir.ReadValidID() // The report has an empty ID if that file is damaged too.
		return &Report{Damage: err, HasState: true, ServerID: id, MayReachFurther: true}, nil
	}
	return report, err
}

// readWatermark returns the watermark. A node can do without one, so an unreadable file is returned as obsolete.
func readWatermark(dir store.Dir) (uint64, []ObsoleteFile, error) {
	watermark, err := dir.ReadWatermark()
	if errors.Is(err, diskread.ErrUnreadable) {
		return 0, []ObsoleteFile{{Path: dir.Path(store.WatermarkFile), Damage: err}}, nil
	}
	return watermark, nil, err
}

func examineFiles(dir store.Dir, log *raftLog, tables *fsm.FSM) (*Report, error) {
	watermark, unreadableWatermark, err := readWatermark(dir)
	if err != nil {
		return nil, err
	}
	snapshots, err := restoreSnapshot(dir, tables)
	if err != nil {
		return nil, err
	}
	base := snapshots.restored
	entries := log.usableAfter(base.Index)

	report := &Report{
		Obsolete:        slices.Concat(unreadableWatermark, snapshots.obsolete, log.obsoleteAfter(base.Index)),
		SnapshotIndex:   base.Index,
		Watermark:       watermark,
		Last:            consensus.Position{Index: base.Index, Term: base.Term},
		Reached:         log.reached(max(watermark, snapshots.newestIndex)),
		MayReachFurther: log.hasUnreadableEnd(),
	}
	if dir.Has(store.ReadyMark) {
		report.Reached = max(report.Reached, 1) // A node that has served lookups cannot have an empty log.
	}
	if len(entries) > 0 {
		last := entries[len(entries)-1]
		report.Last = consensus.Position{Index: last.Index, Term: last.Term}
	}
	report.IsTorn = log.hasInvalidEntryAfter(report.Last.Index)
	report.Servers, err = newestServers(base.Configuration, entries)
	if err != nil {
		return nil, err
	}

	votes, err := readVotes(dir, max(base.Term, report.Last.Term))
	if err != nil {
		return nil, err
	}
	report.HasState = report.Reached > 0 || report.MayReachFurther || votes.mayHaveVoted()
	if !report.HasState {
		if votes.damage != nil {
			report.Obsolete = append(report.Obsolete, identityFiles(dir, votes)...)
		}
		return report, nil
	}

	identity, err := readServerID(dir, report.Servers)
	if err != nil {
		return nil, err
	}
	report.ServerID = identity.id

	// The tables in a snapshot can be newer than its index, because a starting node applies its own log before Raft does.
	available := max(report.Last.Index, tables.State().Index)
	isComplete := available >= report.Reached
	logReadErr := log.readErrorAfter(base.Index)
	switch {
	case logReadErr != nil:
		report.Damage = logReadErr
	case snapshots.skipped != nil && (!isComplete || identity.damage != nil):
		report.Damage = snapshots.skipped // The older snapshot and the log cannot replace it.
	case !isComplete:
		report.Damage = log.damageAfter(available)
	case report.IsTorn && len(unreadableWatermark) > 0:
		report.Damage = unreadableWatermark[0].Damage // Only the watermark could show that the invalid entry was never applied.
		report.MayReachFurther = true
	case votes.damage != nil:
		report.Damage = votes.damage
	default:
		report.Damage = identity.damage
	}
	return report, nil
}
