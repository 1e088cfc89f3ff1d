package sourcesync

import (
	"time"

	"postraft/fsm/packed"
)

// One node, the reader, imports a table from its database. If it fails, another node takes over until the original reader returns. That
// node first makes trials, which read the database without importing anything, and then gets the table back.
//
// A new reader may be connected to a replica that lags. So it keeps each missing entry that it has never read itself, and warns
// (origin.go). By that rule alone, the entry x in this example would stay until an operator forces a sync:
//
//  1. Node A stops, and node B becomes the reader.
//  2. Somebody adds x to the database, and B imports it.
//  3. A returns, and gets the table back. At about the same time, somebody deletes x.
//
// This file adds one rule for each order of the events in step 3:
//
//   - If x is deleted after A's last trial, that trial counts as having read it. A may then remove it.
//   - If x is deleted before that trial, A postpones its return until B has removed it.
//
// If B does not remove it, the two nodes really see different data. A then returns all the same, so that its warning shows the fault.

const (
	// maxLackingTrials is how many trials in a row may lack an entry before the node stops waiting for its removal.
	maxLackingTrials = 3

	// trialLifetime is how long a trial counts as having read an entry. A key may be deleted and added again, so that must not be long.
	trialLifetime = time.Minute
)

// A trialRead is what a node has seen in a trial. The zero value has seen nothing. It is not modified once it is in use.
type trialRead struct {
	from    origin // the node and the database host
	at      time.Time
	entries *packed.Table  // of the table at that time
	lacking map[string]int // for each missing entry that the node may not remove, the number of trials in a row that have lacked it
}

// rememberTrial records a successful trial of a table.
func (b *batch) rememberTrial(t *tableSync) {
	table, exists := b.state.Table(t.name())
	if !exists || t.lineage == nil {
		return
	}
	if !b.checkOrigin(t, table).mayLag {
		return // The trial has not looked for missing entries, so it does not show which ones the host has.
	}
	previous := t.src.lastTrial()
	lacking := map[string]int{}
	for key := range t.lineage.heldKeys {
		lacking[key] = previous.lacking[key] + 1
	}
	t.src.setLastTrial(trialRead{from: b.origin(t), at: time.Now(), entries: table.Permanent(), lacking: lacking})
}

// hasDelivered reports whether the trial shows that a database host has recently had a key.
func (r trialRead) hasDelivered(from origin, key []byte) bool {
	if r.from != from || r.hasExpired() {
		return false
	}
	_, wasInTable := r.entries.Get(key)
	return wasInTable && r.lacking[string(key)] == 0
}

func (r trialRead) hasExpired() bool {
	return time.Since(r.at) > trialLifetime
}

// awaitsRemovals reports whether the node should leave the table with a working reader until its next trial. One entry that the reader
// keeps shows that waiting does not help.
func (r trialRead) awaitsRemovals() bool {
	for _, trials := range r.lacking {
		if trials >= maxLackingTrials {
			return false
		}
	}
	return len(r.lacking) > 0
}

// postponeHandBacks takes the offer to become the reader out of this node's record, for each database in which it awaits a removal. That
// works with a leader of any release. The tables of a database move together, and a reader in trouble is replaced regardless.
func (c *Coordinator) postponeHandBacks(own record) {
	isWaiting := map[string]bool{} // by database
	for table, src := range c.syncer.trackedSources() {
		if report := own.Sources[table]; report.CanTakeOver && src.lastTrial().awaitsRemovals() {
			isWaiting[report.Database] = true
		}
	}
	for table, report := range own.Sources {
		if isWaiting[report.Database] && own.Assignments[table].Trouble == noTrouble {
			report.CanTakeOver = false
			own.Sources[table] = report
		}
	}
}
