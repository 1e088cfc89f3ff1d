package adopted

// While the edit of a file waits for its merge, the raft table is outdated. This file tells the lookups about that:
//
//   - The table is stale, so Postfix defers an unknown recipient instead of rejecting it.
//   - After postmap(1), a lookup first waits for a moment, because the merge is usually over by then.
//
// Invariant: a lookup never takes the lock of the editQueue. The queue publishes an immutable summary after each change.

import (
	"slices"
	"time"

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

// EditedTables returns the tables that are stale because an edit of their file is about to be merged. It does not block. The caller must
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

// isAboutToMerge reports whether a table is stale because of its file.
func (q *editQueue) isAboutToMerge(table string) bool {
	return slices.ContainsFunc(q.published.Load().staleTables, func(state api.StaleTable) bool { return state.Table == table })
}

// publishLocked replaces the pendingEdits, and wakes the lookups that wait.
func (q *editQueue) publishLocked() {
	next := &pendingEdits{waitUntil: map[string]time.Time{}, replacedCh: make(chan struct{})}
	for table, file := range q.files {
		if !file.isStale {
			continue
		}
		next.staleTables = append(next.staleTables, api.StaleTable{
			Table:     table,
			Reason:    "the edit of " + file.original.Path + " is being merged",
			Since:     file.waitingSince,
			Transient: true,
			IsEdited:  true,
		})
		if !file.original.IsTextTable() {
			next.waitUntil[table] = file.waitingSince.Add(maxLookupWait)
		}
	}
	previous := q.published.Swap(next)
	close(previous.replacedCh)
}
