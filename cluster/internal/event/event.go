// Package event counts the notable events of a node, for its status and its metrics.
package event

import "sync/atomic"

// These are the names of the events. They appear in metrics, so they must not change.
const (
	DiskFailing    = "disk_failing"    // writes began to fail
	DiskSlow       = "disk_slow"       // leadership was transferred because of slow writes
	DiskStuck      = "disk_stuck"      // a write took so long that the node stopped leading
	TransferStuck  = "transfer_stuck"  // the node was restarted because a leadership transfer did not end
	SnapshotLoop   = "snapshot_loop"   // the node was restarted, as it would have needed one snapshot after the other
	DigestMismatch = "digest_mismatch" // the tables of a node differed from the majority's at the same index
	Healed         = "healed"          // this node discarded its tables, to get them from the cluster again
	VoterReplaced  = "voter_replaced"  // a dead voter was demoted after another one was promoted
	VoterPromoted  = "voter_promoted"  // a nonvoter became a voter
	Election       = "election"        // this node became the leader
	Stranger       = "stranger"        // a connection was refused: its other end did not prove membership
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
