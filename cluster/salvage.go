package cluster

// This file rescues the tables from the data directory of a stopped node, which may be damaged. The directory has up to three copies:
// Raft's snapshots, Raft's log, and the standby copy, a file from which Postfix is answered while the agent is down.
//
// A snapshot and the log after it have everything, so they are preferred. But the log is useless beyond a damaged entry, and a small
// site may have no snapshot for months. The standby copy replaces both if it is newer than what remains of them.

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/fsm"
	"postraft/fsm/standby"
)

// A StoredState is the newest state in the data directory of a stopped node.
type StoredState struct {
	State *fsm.State
	Node  string // the node's name; empty if its ID is unreadable

	// State contains every write up to the log entry Index, except for what Standby describes. The node is known to have stored the
	// entries up to Reached.
	Index   uint64
	Reached uint64

	// MayReachFurther says that a read error hides the end of the log, so the node may have stored entries after Reached.
	MayReachFurther bool

	// EndsAtInvalidEntry says that the log has an invalid entry directly after Index. Unless writes are known to be missing, a crash has
	// probably interrupted that write.
	EndsAtInvalidEntry bool

	// Damage says why an agent would not use the directory. It is nil if the directory is usable.
	Damage error

	// Standby is nil unless State comes from the standby copy. StandbyErr is set if a damaged directory has a copy that is unusable too.
	Standby    *StandbyRescue
	StandbyErr error
}

// A StandbyRescue describes a state that comes from the standby copy. Such a state lacks the API tokens, Postfix's caches, and the
// record of what "postraft apply" has applied last.
type StandbyRescue struct {
	Confirmed time.Time // when the copy was last known to be current; zero if that is unknown

	// WasRejoining says that the node had been reset, and had not caught up again. The copy may then belong to a previous cluster.
	WasRejoining bool

	LogIndex uint64   // the entry up to which Raft's own files are readable
	FromLog  []string // the tables that a standby copy omits, and that State contains as of LogIndex
	Vanished []string // the tables that existed at LogIndex, and that are left out because the copy no longer has them
}

// LacksWrites reports whether State lacks, or may lack, something that the node has stored.
func (s *StoredState) LacksWrites() bool {
	return s.Index < s.Reached || s.MayReachFurther || s.Standby != nil
}

// ReadStoredState reads the tables of a stopped node, even if its data directory is damaged. It does not change the directory.
//
// The error wraps ErrInUse if an agent is running there, ErrNoState if the node never had tables, and store.ErrDamaged if nothing
// is readable.
func ReadStoredState(dir string) (*StoredState, error) {
	lock, err := lockStoppedNode(store.Dir(dir))
	if err != nil {
		return nil, err
	}
	defer lock.Release()

	salvaged, err := inspect.Salvage(store.Dir(dir))
	if err != nil {
		return nil, err
	}
	stored := &StoredState{
		State:              salvaged.State,
		Node:               nameOf(salvaged.ServerID),
		Index:              salvaged.Index,
		Reached:            salvaged.Reached,
		MayReachFurther:    salvaged.MayReachFurther,
		EndsAtInvalidEntry: salvaged.EndsAtInvalidEntry,
		Damage:             salvaged.Damage,
	}
	// The copy survives a reset. Beside an intact log, a higher index would only mean that it belongs to a previous cluster.
	if stored.Damage != nil {
		stored.StandbyErr = stored.useStandbyIfNewer(dir)
	}

	switch {
	case stored.Index > 0:
		return stored, nil
	case stored.StandbyErr != nil:
		return nil, fmt.Errorf("%w; the standby copy is unusable too: %v", stored.Damage, stored.StandbyErr)
	case stored.Damage != nil:
		return nil, stored.Damage
	default:
		return nil, fmt.Errorf("%s: %w", dir, ErrNoState)
	}
}

// useStandbyIfNewer replaces the state with the standby copy in dir, if there is one with a higher index.
func (s *StoredState) useStandbyIfNewer(dir string) error {
	saved, err := diskread.Retry(func(string) (*standby.Copy, error) { return standby.Load(dir) }, standby.Path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if saved.State.Index <= s.Index {
		return nil
	}

	supplemented := saved.Supplement(s.State)
	s.Standby = &StandbyRescue{
		WasRejoining: store.Dir(dir).Has(store.RejoinMark),
		LogIndex:     s.Index,
		FromLog:      supplemented.Added,
		Vanished:     supplemented.Vanished,
	}
	if saved.Confirmed.Unix() > 0 { // The copy uses the Unix epoch for an unknown time.
		s.Standby.Confirmed = saved.Confirmed
	}
	s.State = supplemented.State
	s.Index = saved.State.Index
	s.Reached = max(s.Reached, s.Index)
	s.EndsAtInvalidEntry = false
	return nil
}
