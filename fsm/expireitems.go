package fsm

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
)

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
	if e.deadlines == nil {
		return Result{}
	}
	changes := e.dueChanges(time.Unix(c.Now, 0))
	e.endAll(changes)
	for _, change := range changes {
		e.recordSet(change, WayExpiry)
	}
	return Result{}
}

// dueChanges returns the changes that end the earliest of the items that are due, sorted by key.
func (e *ItemEditor) dueChanges(now time.Time) []Change {
	var changes []Change
	deadline, _, found := e.deadlines.First()
	for found && len(changes) < maxRemovals {
		key, expires := splitDeadlineKey(deadline)
		if expires.After(now) {
			break
		}
		item := e.Item(key)
		changes = append(changes, NewChange(key, item, item.WithoutTemporary()))
		deadline, _, found = e.deadlines.Next(deadline)
	}
	slices.SortFunc(changes, func(a, b Change) int { return bytes.Compare(a.Key, b.Key) })
	return changes
}

// endAll makes the changes that dueChanges has returned. It removes the old items in bulk first, because Set would
// spend most of its time on that.
func (e *ItemEditor) endAll(changes []Change) {
	var keys, deadlines, deleted [][]byte
	for _, change := range changes {
		keys = append(keys, change.Key)
		deadlines = append(deadlines, deadlineKey(change.Key, change.OldItem().Expires))
		e.networks.count(change.Key, change.OldItem(), -1)
		if change.New == nil && e.next.Type != dict.TypeCIDR {
			deleted = append(deleted, change.Key)
		}
	}
	slices.SortFunc(deadlines, bytes.Compare)
	e.items.DeleteAll(keys)
	e.deadlines.DeleteAll(deadlines)
	e.entries.DeleteAll(deleted)

	for _, change := range changes {
		e.Set(change.Key, change.NewItem())
	}
}
