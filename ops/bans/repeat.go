package bans

// A Queue cannot always know whether a ban was committed: the agent may crash before it has recorded that, or lose the leader's reply.
// It then repeats the ban. That is harmless, unless an operator has lifted the ban meanwhile:
//
// 	12:00   fail2ban bans 192.0.2.7 until 13:00; the ban is committed, and the agent crashes
// 	12:05   an operator lifts the ban on another node
// 	12:10   the agent restarts, and finds the ban in its backlog
//
// So a ban that may be a repetition is first looked up in the history of its key, and is dropped if it was lifted.

import (
	"time"

	"postraft/ops/tables"
	"postraft/ops/tables/hold"
)

// endTolerance is how much the end of one ban can differ between two attempts, which convert it to the cluster's time and round it.
const endTolerance = 2 * time.Second

// WasLifted reports whether the history of a ban's key shows that this very ban was in effect, and that somebody has ended it. now is the
// time on which the voters agree.
func (c Change) WasLifted(history []tables.Event, now time.Time) bool {
	jail := hold.Normalize(c.Jail)
	start := c.Terms.agreedStart(now)
	end := start.Add(c.Terms.Duration)
	for _, event := range history {
		if event.Time.Before(start) {
			continue
		}
		previous, wasHeld := hold.Find(event.OldItem(), jail)
		_, isHeld := hold.Find(event.NewItem(), jail)
		if wasHeld && !isHeld && previous.Until.Sub(end).Abs() <= endTolerance {
			return true
		}
	}
	return false
}

// markRepetitions sets MayBeRepeated in the bans of a backlog that an earlier run of the agent has left.
//
// It leaves out a ban that follows an unban of its key. When fail2ban restarts, it lifts its bans and makes them again with the same end,
// and the history could not tell that unban from an operator's.
func markRepetitions(changes []Change) {
	type target struct {
		table string
		key   string // empty for all keys
	}
	lifted := map[target]bool{}
	for i, change := range changes {
		own := target{table: change.Table, key: string(change.Key)}
		allKeys := target{table: change.Table}
		if isUnban := change.Terms == nil; isUnban {
			lifted[own] = true
			continue
		}
		changes[i].MayBeRepeated = !lifted[own] && !lifted[allKeys]
	}
}
