package cluster

import (
	"fmt"

	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/fsm"
)

// A StoredState is the newest complete state in the data directory of a stopped node.
type StoredState struct {
	State *fsm.State
	Node  string // the node's name; empty if its ID is unreadable

	// State contains every write up to the log entry Index. The node is known to have stored the entries up to Reached.
	Index   uint64
	Reached uint64

	// MayReachFurther says that the end of the log is unreadable, so the node may have stored entries after Reached.
	MayReachFurther bool

	// EndsAtInvalidEntry says that the log has an invalid entry directly after Index. Unless writes are known to be missing, a crash has
	// probably interrupted that write.
	EndsAtInvalidEntry bool

	// Damage says why an agent would not use the directory. It is nil if the directory is usable.
	Damage error
}

// LacksWrites reports whether the node has, or may have, stored later entries, which are no longer readable.
func (s *StoredState) LacksWrites() bool {
	return s.Index < s.Reached || s.MayReachFurther
}

// ReadStoredState reads the tables of a stopped node, even if its data directory is damaged. It does not change the directory.
// It reads only Raft's files; package rescue also considers the standby copy.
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
	if salvaged.Index == 0 && salvaged.Damage != nil {
		return nil, salvaged.Damage
	}
	if salvaged.Index == 0 {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoState)
	}
	return &StoredState{
		State:              salvaged.State,
		Node:               nameOf(salvaged.ServerID),
		Index:              salvaged.Index,
		Reached:            salvaged.Reached,
		MayReachFurther:    salvaged.MayReachFurther,
		EndsAtInvalidEntry: salvaged.EndsAtInvalidEntry,
		Damage:             salvaged.Damage,
	}, nil
}
