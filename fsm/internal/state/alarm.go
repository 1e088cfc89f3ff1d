package state

// Whoever saves a State compares its entries with their digests, and may thereby find that a bit has flipped in memory. Backups, Raft's
// snapshots and the standby copy are saved by unrelated parts of the agent, which have only the State in common. So each State carries
// the Alarm of its state machine, and the node's status has one place to look.

import (
	"sync/atomic"

	"postraft/fsm/internal/table"
)

// An Alarm records that the tables of a state machine are corrupt in memory. It is never reset, because later versions of a table
// share that memory. It is safe for concurrent use.
type Alarm struct {
	cause atomic.Pointer[error]
}

// Err returns the first cause for which the alarm was raised, or nil.
func (a *Alarm) Err() error {
	if cause := a.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// WithAlarm returns a State like s that carries the alarm.
func WithAlarm(s *State, alarm *Alarm) *State {
	next := *s
	next.alarm = alarm
	return &next
}

// Subset returns a State with some of the tables of s, and with its alarm.
func Subset(s *State, tables map[string]*table.Table) *State {
	return WithAlarm(New(s.Index, s.Term, tables), s.alarm)
}

// RaiseAlarm raises the alarm of s. A State that was read from a file has none.
func RaiseAlarm(s *State, cause error) {
	if s.alarm != nil {
		s.alarm.cause.CompareAndSwap(nil, &cause)
	}
}
