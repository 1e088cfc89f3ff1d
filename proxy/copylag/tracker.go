// Package copylag notices when the local copy of an SQL or LDAP table has fallen behind its server.
//
// A copy may answer while the server is down, because nobody can change the rows then. That reasoning fails if the syncs, which update
// the copy, had stopped earlier. Suppose that the cluster loses its quorum on Monday, a customer changes a forward on Tuesday, and the
// server fails on Wednesday. The copy would send that customer's mail to the old address.
//
// So a copy is behind if one of these things happens while its syncs fail:
//
//   - A comparison finds a difference. That is a sync that the agent runs for itself, and that stores nothing (comparison.go).
//   - The server gives Postfix another answer for some key than the copy has, unless postraft has been holding that copy on purpose.
//   - Another relay has seen such a difference, in the same or a newer version of the copy (sighting.go).
//   - The server denies Postfix the privilege to read the table. The server is up then, although it answers no lookup.
//   - The server keeps answering lookups in the table for two minutes in which no comparison succeeds, as while the agent is down.
//     This is the uptime limit (record.go).
//
// Invariant: a copy that is behind stays behind until this relay has applied a sync, or a later comparison has found the whole copy equal
// to its server. The exceptions are in UpdateSyncState and ForgetDenial.
//
// A Tracker collects the evidence for each table (record.go), and keeps it in a file (file.go). A table is identified by the name of the
// raft table that holds its copy. The package decides nothing about lookups; package failover defers them.
package copylag

import (
	"sync"
	"time"

	"postraft/dict/base/wait"
)

// A SyncState says whether the changes on a server reach the copy of a table on this relay.
type SyncState int

// The states.
const (
	Failing SyncState = iota // they do not, for example because the cluster has no quorum
	Working                  // the relay has applied the latest sync
	Held                     // postraft keeps the old entries on purpose, for example because the server's table has lost all rows
)

// A Difference says how an answer of the server differs from that of the copy.
type Difference int

// The differences.
const (
	NoDifference Difference = iota
	ChangedKey              // the server has a key that the copy lacks, or another value for it
	DeletedKey              // the server lacks a key that the copy has
)

// A Tracker knows which copies are behind. It is safe for concurrent use, and only Load and Save wait for the disk.
type Tracker struct {
	syncState func(table string) SyncState
	versionOf func(table string) uint64
	behindCh  chan struct{}

	mu         sync.Mutex        // guards the fields below
	records    map[string]Record // by table
	isCompared map[string]bool   // by table; the last comparison has succeeded, and more will follow
}

// NewTracker returns the Tracker of an agent. syncState is called for each answer of a server, so it must be cheap, and must not block.
func NewTracker(syncState func(table string) SyncState) *Tracker {
	return &Tracker{
		syncState:  syncState,
		versionOf:  func(string) uint64 { return 0 },
		behindCh:   make(chan struct{}, 1),
		records:    map[string]Record{},
		isCompared: map[string]bool{},
	}
}

// NewStandbyTracker returns the Tracker of a process that answers while the agent is down. No sync reaches that process, so all syncs
// count as failing, except those that the agent was holding on purpose.
func NewStandbyTracker() *Tracker {
	t := NewTracker(nil)
	t.syncState = func(table string) SyncState {
		if t.Record(table).IsHeld {
			return Held
		}
		return Failing
	}
	return t
}

// Record returns what is known about a table.
func (t *Tracker) Record(table string) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.records[table]
}

// FellBehind returns a channel that receives a value after a copy has fallen behind, so that its one reader can call Save at once.
func (t *Tracker) FellBehind() <-chan struct{} {
	return t.behindCh
}

// NeedsAnswers reports whether the answers of a table's server are evidence about its copy. It takes no lock.
func (t *Tracker) NeedsAnswers(table string) bool {
	return t.syncState(table) == Failing
}

// CountsUptime reports whether an answer without a difference would count towards the uptime limit.
func (t *Tracker) CountsUptime(table string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.countsUptimeLocked(table)
}

func (t *Tracker) countsUptimeLocked(table string) bool {
	return !t.isCompared[table] && t.records[table].Uptime < maxUptime
}

// NoteAnswer records that the server has answered a lookup in a table. The caller must have checked NeedsAnswers.
func (t *Tracker) NoteAnswer(table string, at time.Time, difference Difference) {
	version := t.versionOf(table)
	t.update(table, func(r Record) Record {
		// A held copy differs from its server on purpose, so a difference during a restart or an election proves nothing.
		if !r.IsHeld {
			r = r.withDifference(difference, at, version)
		}
		if t.countsUptimeLocked(table) {
			r = r.withAnswer(at)
		}
		return r
	})
}

// NoteFailure records that a lookup in a table has got no answer from the server. The time until the next answer does not count.
func (t *Tracker) NoteFailure(table string, at time.Time) {
	t.update(table, func(r Record) Record { return r.withUptimePaused(at) })
}

// NoteDenial records that the server denies Postfix's account the privilege to run Postfix's query for a table.
func (t *Tracker) NoteDenial(table string) {
	if t.syncState(table) != Failing {
		return // Another account fills the copy, so the copy is current.
	}
	t.update(table, func(r Record) Record {
		r.IsDenied = true
		return r
	})
}

// ForgetDenial discards a denial of the privilege, because an operator has taken the server out of service. All other evidence remains.
func (t *Tracker) ForgetDenial(table string) {
	t.update(table, func(r Record) Record {
		if r.IsDenied {
			r.IsDenied = false
			r.Generation++ // Otherwise the next Save would restore the denial from the file.
		}
		return r
	})
}

// NoteSync records when the last sync of a table began, of those that this relay has applied.
func (t *Tracker) NoteSync(table string, began time.Time) {
	t.update(table, func(r Record) Record {
		r.LastSync = began.UTC().Truncate(time.Second)
		return r
	})
}

// UpdateSyncState discards the evidence against the copy of a table if its syncs work again. The agent must call it regularly.
//
//	state     evidence so far                       result
//	Failing   any                                   kept
//	Working   any                                   discarded
//	Held      not behind, or only a deleted key     discarded
//	Held      behind for another cause              kept
//
// A deleted key is discarded because it may be the very accident that the hold protects against, such as a table that was emptied.
func (t *Tracker) UpdateSyncState(table string) {
	state := t.syncState(table)
	if state == Failing {
		return
	}
	t.update(table, func(r Record) Record {
		if state == Working || r.isExplainedByHold() {
			r = r.withoutEvidence()
		}
		r.IsHeld = state == Held
		return r
	})
}

// update replaces the record of a table with the result of edit, which runs with the lock held.
func (t *Tracker) update(table string, edit func(Record) Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.records[table]
	after := edit(before)
	t.records[table] = after
	if after.IsBehind() && !before.IsBehind() {
		wait.Wake(t.behindCh)
	}
}
