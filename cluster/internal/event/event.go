// Package event counts the notable events of a node, for its status and its metrics.
package event

import "sync/atomic"

// These are the names of the events. Package cluster exports and explains them. They appear in metrics, so they must not change.
const (
	DiskFailing    = "disk_failing"
	DiskSlow       = "disk_slow"
	DiskStuck      = "disk_stuck"
	TransferStuck  = "transfer_stuck"
	SnapshotLoop   = "snapshot_loop"
	DigestMismatch = "digest_mismatch"
	Healed         = "healed"
	VoterReplaced  = "voter_replaced"
	VoterPromoted  = "voter_promoted"
	Election       = "election"
	Stranger       = "stranger"
)

var names = []string{
	DiskFailing, DiskSlow, DiskStuck, TransferStuck, SnapshotLoop, DigestMismatch, Healed, VoterReplaced, VoterPromoted, Election,
	Stranger,
}

// Counters counts events by name. Its methods may be called from any goroutine.
type Counters struct {
	byName map[string]*atomic.Uint64 // the map itself never changes
}

// NewCounters returns counters that are 0 for every event.
func NewCounters() *Counters {
	c := &Counters{byName: map[string]*atomic.Uint64{}}
	for _, name := range names {
		c.byName[name] = new(atomic.Uint64)
	}
	return c
}

// Add counts one event. The name must be a constant of this package.
func (c *Counters) Add(name string) {
	c.byName[name].Add(1)
}

// Counts returns a new map with the count of every event, including those that have never happened.
func (c *Counters) Counts() map[string]uint64 {
	counts := map[string]uint64{}
	for name, count := range c.byName {
		counts[name] = count.Load()
	}
	return counts
}
