package sourcesync

// A raft table may answer for an SQL or LDAP server that is down, but only if it was up to date when the server failed. Package copylag
// decides that, and needs to know whether the table is being synchronized. This file tells it.
//
// One node of the cluster, the reader, queries the server and writes the rows to the raft table. Each table is in one of three states:
//
//	Working   this node has applied the reader's latest sync
//	Held      the reader can query the server, but a safety check keeps the old entries, for example because all rows have vanished
//	Failing   anything else: the reader is down, its queries fail, or this node has lost contact with the leader
//
// Invariant: when in doubt, the state is Failing.

import (
	"slices"
	"time"

	"postraft/proxy/copylag"
)

// maxListAge is how long the coordinator's list of current and stale tables can be trusted. The list normally gets that old only if the
// process was suspended.
const maxListAge = 5 * time.Second

// SyncState returns the state of a table. Lookups call it, so it does not block, and allocates nothing in the state Working.
func (s *Syncer) SyncState(table string) copylag.SyncState {
	coordinator := s.coordinator.Load()
	if coordinator == nil {
		return copylag.Failing
	}
	currentTables, isKnown := coordinator.upToDateTables()
	if !isKnown {
		return copylag.Failing
	}
	if _, isCurrent := slices.BinarySearch(currentTables, table); isCurrent {
		return copylag.Working
	}
	source := coordinator.site.Load().sources[table]
	if source.isHeldBySafetyCheck() {
		return copylag.Held
	}
	return copylag.Failing
}

// upToDateTables returns the sorted names of the tables that have their latest sync. The coordinator computes that list in the background,
// so isKnown is false if the node may have missed a sync since.
func (c *Coordinator) upToDateTables() (tables []string, isKnown bool) {
	list := c.published.Load()
	if _, hasLostLeader := c.node.Outage(); hasLostLeader {
		return nil, false
	}
	outageCount := c.node.Outages()
	if outageCount != list.outages {
		return nil, false // The node has lost the leader and found it again since the list was made.
	}
	if time.Since(list.madeAt) > maxListAge {
		return nil, false
	}
	return list.current, true
}

// isHeldBySafetyCheck reports whether the reader gets the server's rows, but keeps old entries because the change looks like an accident.
func (s sharedSource) isHeldBySafetyCheck() bool {
	reader, hasReader := s.reader()
	if !hasReader || s.assignment.Trouble == readerDown {
		return false
	}
	if reader.Failure == nil {
		// The sync has succeeded, but may have kept some entries that the server no longer has.
		return s.heldEntries() > 0
	}
	// A sync fails for one of three reasons: the rows cannot be read, they cannot be stored, or a safety check refuses them.
	return !reader.cannotRead() && !reader.IsUnstorable
}
