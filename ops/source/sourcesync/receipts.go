package sourcesync

import (
	"context"
	"slices"

	"postraft/fsm"
)

// After an interruption, a node needs to know that a table has received what its source or watched file has gained in the meantime. The
// clocks of two hosts cannot show that a sync began after the interruption, but raft indexes can:
//
//  1. When the interruption ends, the node posts a request: the index that follows the one that it has applied.
//  2. The importer, which is the reader of the source or a watcher of the file, waits until the log has reached that index, if necessary
//     with an empty write. Then it synchronizes, ahead of its schedule.
//  3. The importer posts a receipt, with the index at which that sync began and the resulting version of the table.
//  4. The node withdraws its request when the receipt is for that index or a later one, and it has applied that version (stalestate.go).
//
// For example, a node that has applied index 100 requests 101. The importer begins a sync at 101, which writes the table at 102, and posts
// the receipt {Began: 101, Version: 102}. The node is satisfied once it has applied 102.
//
// An importer replaces its posted receipt only for a request, or after a failure. So the syncs of a healthy site change no record.

// A receipt says that a sync has succeeded.
type receipt struct {
	Began   uint64 `json:"began"`   // the index that the importer had applied before it read the source or file
	Version uint64 `json:"version"` // of the table after the sync
}

// satisfies reports whether the sync began at the requested index or later, and a node that has applied the given index has its result.
func (r receipt) satisfies(requested, applied uint64) bool {
	beganInTime := r.Began >= requested
	hasResult := applied >= r.Version
	return beganInTime && hasResult
}

// receipts holds an importer's receipts for one table.
type receipts struct {
	latest receipt // of the most recent successful sync
	posted receipt // the one that the other nodes see
}

// serve posts the latest receipt if the posted one is too old for a requested index.
func (r *receipts) serve(requested uint64) {
	if r.posted.Began < requested {
		r.posted = r.latest
	}
}

// requestedIndex returns the highest index that a node has requested for a table, or 0. A request from further ahead in the log than this
// node does not count yet. That also excludes the last request of a node that was lost before the cluster was recovered with a shorter log.
func (c *Coordinator) requestedIndex(known *site, table string) uint64 {
	next := c.node.FSM().State().Index + 1
	var highest uint64
	for _, index := range known.requests[table] {
		if index <= next {
			highest = max(highest, index)
		}
	}
	return highest
}

// isRequested reports whether a node has requested a later sync of a table than the given one.
func (c *Coordinator) isRequested(table string, last syncStart) bool {
	return c.requestedIndex(c.site.Load(), table) > last.index
}

// beginIndex returns the receipt.Began of a sync that begins now. This is step 2: if a request is ahead of the log, beginIndex first
// commits an empty write, and may block for up to troubleDelay.
func (c *Coordinator) beginIndex(ctx context.Context, table string) uint64 {
	if _, isCutOff := c.node.Outage(); isCutOff {
		return c.node.FSM().State().Index // Nothing can be written.
	}

	// Outages is a counter. If the staleList does not have its present value, an outage has just ended, and this node is about to post a
	// request itself. Posting that now lets the same sync satisfy it.
	hasUnseenOutage := c.published.Load().outages != c.node.Outages()
	if hasUnseenOutage {
		c.update()
	}
	if c.requestedIndex(c.site.Load(), table) > c.node.FSM().State().Index {
		ctx, cancel := context.WithTimeout(ctx, troubleDelay)
		defer cancel()
		c.node.Barrier(ctx) // After a failure, the receipt does not satisfy the request, which therefore causes another sync.
	}
	return c.node.FSM().State().Index
}

// wasRestored reports whether the restore of a snapshot has replaced a table between the raft index since and the given state. It is cheap
// if the table is unchanged.
func (c *Coordinator) wasRestored(state *fsm.State, name string, since uint64) bool {
	if table, exists := state.Table(name); exists && table.Version <= since {
		return false
	}
	history := c.node.FSM().History()
	if last := history.LastRefresh(name); last.Index > since && last.Way == fsm.WaySnapshot {
		return true // A fallback copy has no records.
	}
	records, _ := history.Since(state, name, since)
	return slices.ContainsFunc(records, func(record fsm.Record) bool { return record.Way == fsm.WaySnapshot })
}
