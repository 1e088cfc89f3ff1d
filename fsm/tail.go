package fsm

import (
	"maps"

	"github.com/hashicorp/raft"

	"postraft/fsm/internal/state"
)

// SetUncommittedTail takes the entries at the end of the log that may not be committed. Until raft has applied or
// replaced them, a lookup whose answer they would change fails with dict.ErrRetry. It must be called before raft runs.
func (f *FSM) SetUncommittedTail(entries []*raft.Log) {
	if len(entries) == 0 {
		return
	}
	last := entries[len(entries)-1]
	tail := &state.Tail{Index: last.Index, Term: last.Term}
	trial := f.clone()
	trial.ApplyBatch(entries)
	if trial.Err() == nil {
		tail.After = trial.State()
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.publish(state.WithTail(f.State(), tail))
}

// clone returns a copy of f without its history. It shows what commands would do, and f does not change.
func (f *FSM) clone() *FSM {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := New(Options{})
	c.state.Store(f.State())
	c.sessions = maps.Clone(f.sessions)
	c.stages = maps.Clone(f.stages)
	return c
}
