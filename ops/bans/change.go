// Package bans carries the bans of this host's fail2ban to the cluster without making fail2ban wait.
//
// fail2ban runs one command at a time for all its jails, and never repeats a failed one later. A Queue therefore accepts bans and
// their lifting even without a quorum, keeps them across restarts, and commits them in their order as soon as it can.
package bans

import (
	"time"

	"postraft/ops/tables"
)

// A Change is a ban or its lifting. Its JSON is stored in the file of a Queue.
type Change struct {
	Table string
	Key   []byte // already folded; see tables.Unban for nil
	Jail  tables.Jail
	Terms *Terms // nil lifts the ban

	// MayBeRepeated says that an earlier attempt may have committed the change; see WasLifted.
	MayBeRepeated bool `json:"-"`
}

// Terms are the details of a ban.
type Terms struct {
	Value string
	Note  string

	// The ban lasts for Duration from Start, by the clock of this host. A node without a leader may not know the agreed time yet.
	Start    time.Time
	Duration time.Duration
}

// agreedStart converts Start to the clock on which the voters agree, and which shows now.
func (t *Terms) agreedStart(now time.Time) time.Time {
	return now.Add(-max(0, time.Since(t.Start)))
}

// Operation returns the operation that makes the change. now is the time on which the voters agree.
func (c Change) Operation(now time.Time) tables.Operation {
	if c.Terms == nil {
		return &tables.Unban{Table: c.Table, Key: c.Key, Jail: c.Jail}
	}
	end := c.Terms.agreedStart(now).Add(c.Terms.Duration)
	return &tables.Ban{
		Table:   c.Table,
		Key:     c.Key,
		Value:   []byte(c.Terms.Value),
		Expires: end.Add(time.Second - time.Nanosecond), // The operation rounds down.
		Jail:    c.Jail,
		Note:    c.Terms.Note,
	}
}
