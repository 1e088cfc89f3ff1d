package adopted

// While the edit of a file waits for its merge, the raft table is outdated. This file tells the lookups about that:
//
//   - The table is stale, so Postfix defers an unknown recipient instead of rejecting it. It stays so while a held version, or a text
//     without its postmap, may have a key that the table lacks.
//   - After postmap(1), a lookup first waits for a moment, because the merge is usually over by then.
//
// Invariant: a lookup never takes the lock of the editQueue. The queue publishes an immutable summary after each change.

import (
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
)

// maxLookupWait is how long after postmap the lookups wait for the merge. Staleness alone would not do: it cannot defer a new alias in
// a local domain that gets mail from sendmail(1), and it does not keep a changed forward from using its old value.
const maxLookupWait = 2 * time.Second

// pendingEdits is what the lookups need to know about the queue. It is immutable, so they need no lock.
type pendingEdits struct {
	staleTables []api.StaleTable
	waitUntil   map[string]time.Time // by table
	replacedCh  chan struct{}        // is closed when newer pendingEdits have been published
}

// EditedTables returns the tables that are stale because they may lack an edit of their file. It does not block. The caller must
// not modify the result.
func (m *Monitor) EditedTables() []api.StaleTable {
	return m.edits.published.Load().staleTables
}

// IsMergeImminent implements proxy.MergeWaiter.
func (m *Monitor) IsMergeImminent(table string) bool {
	deadline, isPending := m.edits.published.Load().waitUntil[table]
	return isPending && time.Now().Before(deadline)
}

// AwaitMerge implements proxy.MergeWaiter.
func (m *Monitor) AwaitMerge(table string) {
	pending := m.edits.published.Load()
	timeout := time.NewTimer(time.Until(pending.waitUntil[table]))
	defer timeout.Stop()
	for !pending.waitUntil[table].IsZero() {
		select {
		case <-pending.replacedCh:
			pending = m.edits.published.Load()
		case <-timeout.C:
			return
		}
	}
}

// publishLocked replaces the pendingEdits, and wakes the lookups that wait.
func (q *editQueue) publishLocked() {
	next := &pendingEdits{waitUntil: map[string]time.Time{}, replacedCh: make(chan struct{})}
	for _, file := range q.order {
		if !file.isStale() {
			continue
		}
		next.staleTables = append(next.staleTables, file.staleness())
		if file.state == edited && file.original.Layout() != adoptedfile.TextOnly {
			next.waitUntil[file.original.Table] = file.waitingSince.Add(maxLookupWait)
		}
	}
	previous := q.published.Swap(next)
	close(previous.replacedCh)
}

// isStale reports whether the table may lack a key that its file has.
func (f *queuedFile) isStale() bool {
	return f.state == edited || f.outcome.hasNewKeys()
}

// staleness says why the table of a file is stale.
func (f *queuedFile) staleness() api.StaleTable {
	state := api.StaleTable{Table: f.original.Table, Since: f.staleSince, Transient: true, IsEdited: true}
	state.HasOwnWarning = f.state != edited
	switch {
	case f.state == edited:
		state.Reason = "the edit of " + f.original.Path + " is being merged"
		state.Since = f.waitingSince
	case f.outcome.status.HeldHasNewKeys:
		state.Reason = "the edit of " + f.original.Path + " is held"
	default:
		state.Reason = f.original.Path + " has a new key, and nobody has run postmap on it"
		state.IsEdited = false // Plain Postfix would not know the key either.
	}
	return state
}
