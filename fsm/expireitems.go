package fsm

// This file has the command that ends temporary items, such as a ban of one hour. The leader sends it when an item is due.

import "time"

// ExpireItems ends the temporary items of a table that are due, the earliest first. It ends at most maxRemovals of them, and the
// leader sends further commands for the rest.
//
// The time is part of the command, so all nodes end the same items. A repeated or delayed command finds nothing left to do, and
// an item that has been renewed meanwhile is no longer due.
type ExpireItems struct {
	Table string
	Now   int64 // the time on which the voters agree, in Unix seconds
}

func (c *ExpireItems) apply(b *batch) Result {
	e := b.edit(c.Table)
	if e == nil {
		return noTable(c.Table)
	}
	for _, change := range e.EndTemporary(time.Unix(c.Now, 0), maxRemovals) {
		e.record(change, WayExpiry)
	}
	return Result{}
}
