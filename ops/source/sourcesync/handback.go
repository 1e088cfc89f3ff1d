package sourcesync

import (
	"time"

	"postraft/fsm/packed"
)

// If the reader of a table fails, another node takes over until the original reader returns. That node first makes trials, which read the
// database without importing anything, and then gets the table back.
//
// A new reader may be connected to a replica that lags. So it removes an entry only if its own database host has delivered that entry
// before. Any other entry that the host lacks is held: it stays in the table, with a warning (origin.go). By that rule alone, the entry x
// in this example would be held until an operator forces a sync:
//
//  1. Node A stops, and node B becomes the reader.
//  2. Somebody adds x to the database, and B imports it.
//  3. A returns, and gets the table back. At about the same time, somebody deletes x.
//
// This file adds one rule for each order of the events in step 3:
//
//   - If x is deleted after A's last trial, that trial counts as a delivery, so A may remove x (hasDelivered).
//   - If x is deleted before that trial, A postpones its return until B has removed x (postponeHandBacks).
//
// If B does not remove it, the two nodes really see different data. A then returns all the same, so that its warning shows the fault.

const (
	// maxTrialsHeld is how many trials in a row may hold an entry before the node stops waiting for the reader to remove it.
	maxTrialsHeld = 3

	// trialLifetime is how long a trial counts as a delivery. A key may be deleted and added again, so that must not be long.
	trialLifetime = time.Minute
)

// A trialRead is the result of a trial. The zero value stands for no trial. It is not modified once it is in use.
type trialRead struct {
	from       origin // the node and the database host
	at         time.Time
	entries    *packed.Table  // the raft table at that time
	trialsHeld map[string]int // by key, the number of trials in a row that have held the entry
}

func (b *batch) rememberTrial(t *tableSync) {
	table, exists := b.state.Table(t.name())
	if !exists || t.lineage == nil {
		return
	}
	// A trial computes heldKeys only if its host may lag behind another one. Otherwise every entry would seem to have been delivered.
	if !b.checkOrigin(t, table).mayLag {
		return
	}
	previous := t.src.lastTrial()
	trialsHeld := map[string]int{}
	for key := range t.lineage.heldKeys {
		trialsHeld[key] = previous.trialsHeld[key] + 1
	}
	t.src.setLastTrial(trialRead{
		from:       b.origin(t),
		at:         time.Now(),
		entries:    table.Permanent(),
		trialsHeld: trialsHeld,
	})
}

// hasDelivered reports whether the trial shows that a database host has recently delivered a key.
func (r trialRead) hasDelivered(from origin, key []byte) bool {
	if r.from != from || r.hasExpired() {
		return false
	}
	_, wasInTable := r.entries.Get(key)
	return wasInTable && r.trialsHeld[string(key)] == 0
}

func (r trialRead) hasExpired() bool {
	return time.Since(r.at) > trialLifetime
}

// awaitsRemovals reports whether the trial has held entries that the present reader is probably about to remove. If an entry has outlasted
// several trials, the reader's host still has it. The two hosts then differ, and waiting longer would only hide that.
func (r trialRead) awaitsRemovals() bool {
	for _, trials := range r.trialsHeld {
		if trials >= maxTrialsHeld {
			return false
		}
	}
	return len(r.trialsHeld) > 0
}

// postponeHandBacks edits the record that this node is about to publish. The leader hands a table back only if that record says
// CanTakeOver, so clearing the field postpones the return.
//
// All tables of a database have the same reader, so they all wait if one awaits a removal. They do not wait for a reader in trouble,
// because it would remove nothing.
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
