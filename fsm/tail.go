package fsm

import (
	"maps"

	"github.com/hashicorp/raft"

	"postraft/dict"
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/state"
)

// SetUncommittedTail takes the entries at the end of the log that may not be committed. Until raft has applied or
// replaced them, a lookup of a key that they may change fails with dict.ErrRetry. It must be called before raft runs.
func (f *FSM) SetUncommittedTail(entries []*raft.Log) {
	if len(entries) == 0 {
		return
	}
	after := f.clone()
	after.ApplyBatch(entries)
	last := entries[len(entries)-1]
	tail := &state.Tail{
		Index: last.Index,
		Term:  last.Term,
		All:   after.Err() != nil,
		Keys:  map[string]map[string]struct{}{},
	}
	for _, name := range after.History().Names() {
		tail.Keys[name] = after.changedKeys(name)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.publish(state.WithTail(f.State(), tail))
}

// changedKeys returns the keys of a table whose lookups the recorded changes affect, or nil for all keys.
func (f *FSM) changedKeys(name string) map[string]struct{} {
	if t, ok := f.State().Table(name); ok && t.Type == dict.TypeCIDR {
		return nil // A network affects many keys.
	}
	records, _ := f.History().Records(f.State(), name)
	keys := map[string]struct{}{}
	for _, r := range records {
		if r.Whole {
			return nil
		}
		keys[string(r.Key)] = struct{}{}
	}
	return keys
}

// clone returns a copy of f without its history. It shows what commands would do, and f does not change.
func (f *FSM) clone() *FSM {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := New(Options{})
	c.state.Store(f.State())
	c.sessions = maps.Clone(f.sessions)
	c.stages = maps.Clone(f.stages)
	c.history = history.NewUnlimitedRecorder()
	return c
}
