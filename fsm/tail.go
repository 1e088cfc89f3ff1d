package fsm

import (
	"maps"

	"postraft/fsm/internal/state"
)

// SetUncommittedTail takes the entries at the end of the log that may not be committed. Until raft has applied or replaced them, a
// lookup fails with dict.ErrRetry if its answer would be different after any of them. It must be called before raft runs.
func (f *FSM) SetUncommittedTail(entries []*LogEntry) {
	if len(entries) == 0 {
		return
	}
	trial := f.clone()
	tail := trial.applyAsTail(entries)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.tailHistory.Store(trial.History())
	f.publish(state.WithTail(f.State(), tail))
}

// applyAsTail applies entries one at a time, and returns what each has changed.
func (f *FSM) applyAsTail(entries []*LogEntry) *state.Tail {
	tail := state.NewTail(f.State())
	for _, entry := range entries {
		f.Apply(entry)
		if f.Err() != nil {
			last := entries[len(entries)-1]
			return state.UnreadableTail(last.Index, last.Term)
		}
		tail.Append(f.State())
	}
	return tail
}

// UncommittedRecords returns the records that the history of a table gets if the whole tail is committed, or nil if there is no tail.
func (f *FSM) UncommittedRecords(table string) []Record {
	history := f.tailHistory.Load()
	if history == nil {
		return nil
	}
	records, _ := history.Records(f.State().AfterTail(), table)
	return records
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
