// Package rescue reads the newest tables from the data directory of a stopped node, which may be damaged. The directory has up to three
// copies of them: Raft's snapshots, Raft's log, and the standby copy, a file from which Postfix is answered while the agent is down.
//
// A snapshot and the log after it have everything, so they are preferred. But the log is useless beyond a damaged entry, and a small
// site may have no snapshot for months. The standby copy replaces both if it is newer than what remains of them.
//
// The standby copy has no cluster ID, and survives a reset. Beside intact Raft files, a higher index would only mean that it belongs to a
// previous cluster, so it is ignored there.
package rescue

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/diskread"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/fsm"
	"postraft/fsm/standby"
)

// A Result has the rescued tables, and says where they come from.
type Result struct {
	cluster.StoredState

	Standby    *Standby // nil unless the tables come from the standby copy
	StandbyErr error    // why a standby copy that might have helped is unusable
}

// A Standby describes tables that come from the standby copy. They lack the API tokens, Postfix's caches, and the record of what
// "postraft apply" has applied last.
type Standby struct {
	Confirmed time.Time // when the copy was last known to be current; zero if that is unknown

	// WasRejoining says that the node had been reset, and had not caught up again. The copy may then belong to a previous cluster.
	WasRejoining bool

	LogIndex uint64   // the entry up to which Raft's own files are readable
	FromLog  []string // the tables that a standby copy omits, and that the result contains as of LogIndex
	Vanished []string // the tables that existed at LogIndex, and that are left out because the copy no longer has them
}

// LacksWrites reports whether the result lacks, or may lack, something that the node has stored.
func (r *Result) LacksWrites() bool {
	return r.StoredState.LacksWrites() || r.Standby != nil
}

// Read rescues the tables of a stopped node. It does not change the directory. The errors are those of cluster.ReadStoredState.
func Read(dataDir string) (*Result, error) {
	dir := store.Dir(dataDir)
	isRejoining := dir.Has(store.RejoinMark)
	stored, err := cluster.ReadStoredState(dataDir)
	hasLostRaftFiles := errors.Is(err, cluster.ErrNoState) && !isRejoining
	if errors.Is(err, store.ErrDamaged) || hasLostRaftFiles {
		return readStandbyAlone(dir, err)
	}
	if err != nil {
		return nil, err
	}

	// An invalid last entry passes for a write that a crash has interrupted. Such a write is never applied, so a newer copy disproves that.
	mayHaveLostEntries := stored.EndsAtInvalidEntry && !isRejoining
	result := &Result{StoredState: *stored}
	if stored.Damage != nil || mayHaveLostEntries {
		result.StandbyErr = result.useStandbyIfNewer(dir)
	}
	return result, nil
}

// readStandbyAlone rescues a directory whose Raft files have yielded nothing. Without a usable copy, its error wraps raftErr.
func readStandbyAlone(dir store.Dir, raftErr error) (*Result, error) {
	id, _ := dir.ReadValidID() // The name stays empty if that file is damaged too.
	result := &Result{StoredState: cluster.StoredState{
		State:           fsm.New(fsm.Options{}).State(),
		Node:            trust.NameOf(id),
		MayReachFurther: true,
		Damage:          raftErr,
	}}
	if err := result.useStandbyIfNewer(dir); err != nil {
		return nil, fmt.Errorf("%w; the standby copy is unusable too: %v", raftErr, err)
	}
	if result.Standby == nil {
		return nil, raftErr
	}
	return result, nil
}

// useStandbyIfNewer replaces the tables with those of the standby copy, if there is one with a higher index.
func (r *Result) useStandbyIfNewer(dir store.Dir) error {
	load := func(string) (*standby.Copy, error) { return standby.Load(string(dir)) }
	saved, err := diskread.Retry(load, standby.Path(string(dir)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if saved.State.Index <= r.Index {
		return nil
	}

	supplemented := saved.Supplement(r.State)
	r.Standby = &Standby{
		WasRejoining: dir.Has(store.RejoinMark),
		LogIndex:     r.Index,
		FromLog:      supplemented.Added,
		Vanished:     supplemented.Vanished,
	}
	if saved.Confirmed.Unix() > 0 { // The copy uses the Unix epoch for an unknown time.
		r.Standby.Confirmed = saved.Confirmed
	}
	r.State = supplemented.State
	r.Index = saved.State.Index
	r.Reached = max(r.Reached, r.Index)
	r.EndsAtInvalidEntry = false
	return nil
}
