package sourcesync

import (
	"time"

	"postraft/fsm/packed"
)

// When the original reader of a source returns after a failover, it makes dry runs, and then gets the source back. Like any new reader,
// it holds the entries that it has never delivered (origin.go). An entry that was added during its absence and is deleted during its
// return would therefore stay until an operator forces a sync. Two rules prevent that:
//
//   - A dry run counts as a delivery, so the entry can be removed if it is deleted after that.
//   - If the dry run lacks the entry already, the node waits for the present reader to remove it.
//
// If that reader keeps the entry, the two nodes really see different data. The node then takes over, and the held entry causes a warning.

const (
	// maxLackingTrials is how many dry runs in a row may lack an entry before the node stops waiting for its removal.
	maxLackingTrials = 3

	// trialLifetime is how long a dry run counts as a delivery. A key may be deleted and added again, so that must not be long.
	trialLifetime = time.Minute
)

// A trialRead is what a standby has seen in a dry run. The zero value has delivered nothing. It is not modified once it is in use.
type trialRead struct {
	from    origin
	at      time.Time
	entries *packed.Table  // of the table at that time
	lacking map[string]int // for each entry that a sync would have held, the number of dry runs in a row that have lacked it
}

// rememberTrial records a standby's successful dry run of a table.
func (b *batch) rememberTrial(t *tableSync) {
	table, exists := b.state.Table(t.name())
	if !exists || t.lineage == nil {
		return
	}
	previous := t.src.lastTrial()
	lacking := map[string]int{}
	for key := range t.lineage.heldKeys {
		lacking[key] = previous.lacking[key] + 1
	}
	t.src.setLastTrial(trialRead{from: b.origin(t), at: time.Now(), entries: table.Permanent(), lacking: lacking})
}

// hasDelivered reports whether the dry run shows that an origin has recently had a key.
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

// awaitsRemovals reports whether the node should leave the source with a working reader for now.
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
