package fsm

import (
	"slices"

	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

const (
	checkpointEvery = 4096 // log entries. The same number on every node, so that the indexes of checkpoints are the same
	keptCheckpoints = 8
)

// A Checkpoint is a digest of the whole replicated state after the log entry Index: tables, sessions and stages. Nodes
// that have applied the same entries have equal checkpoints.
type Checkpoint struct {
	Index  uint64        `json:"index"`
	Digest packed.Digest `json:"digest"`
}

// Checkpoints returns the latest checkpoints, sorted by index. The last one is of the current State.
func (f *FSM) Checkpoints() []Checkpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append(slices.Clone(f.checkpoints), f.checkpoint(f.State()))
}

// keepCheckpointLocked stores a checkpoint of s, and forgets the oldest one if there are too many.
func (f *FSM) keepCheckpointLocked(s *State) {
	f.checkpoints = append(f.checkpoints, f.checkpoint(s))
	f.checkpoints = f.checkpoints[max(0, len(f.checkpoints)-keptCheckpoints):]
}

// checkpoint returns the digest of the head of a snapshot, which has the digests of all tables. The results of sessions
// are left out, because they contain messages, which can differ between versions of the program.
func (f *FSM) checkpoint(s *State) Checkpoint {
	head := f.snapshotLocked(s).head
	for i := range head.Sessions {
		head.Sessions[i].Result = Result{}
	}
	c := Checkpoint{Index: s.Index}
	c.Digest.AddHash(wire.JSON(head))
	return c
}
