package sourcesync

import (
	"time"
)

// Each node posts a record about the tables that it imports. This file derives from those records the evidence for each table: a symptom
// that shows it to be out of date, such as "its source fails on mx1", and the receipts of successful syncs. It keeps no state, so all nodes
// with the same records come to the same result. doubts.go adds what only this node knows.

// A symptom makes a table stale at once. These delays only keep an ordinary failover or restart from causing a warning.
const (
	takeoverWarningDelay  = 5 * time.Second  // for another node to take over, or for an election to end
	firstSyncWarningDelay = 20 * time.Second // for the first sync after an interruption
)

// evidence is what the records say about one table that has a source or a watched file.
type evidence struct {
	symptom  symptom
	receipts []receipt // of the importers that work
}

// A symptom is a sign that changes do not reach a table. The zero value means that there is none.
type symptom struct {
	reason       string // see Stall.Reason
	warningDelay time.Duration

	// isUnreachable says that the importer does not answer. When it does again, its record may still be the one from before.
	isUnreachable bool
}

// collectEvidence returns the evidence for each synchronized table. known has the records of all nodes. If a table occurs in several of
// the loops below, the last one decides.
func (c *Coordinator) collectEvidence(known *site) map[string]evidence {
	byTable := map[string]evidence{}
	for table, watchers := range known.watchers {
		byTable[table] = evidenceOfWatchers(watchers)
	}
	for table, shared := range known.sources {
		reader, _ := shared.reader()
		byTable[table] = evidence{symptom: shared.symptom(), receipts: []receipt{receiptOrAssumed(reader.Receipt)}}
	}
	for table := range c.vanishedSources(known) {
		byTable[table] = evidence{symptom: symptom{reason: "no node defines its source any more", warningDelay: takeoverWarningDelay}}
	}

	// In a cluster with nodes of an earlier release, the leader may read the sources itself.
	for table := range c.syncer.earlier.leaderSources() {
		if c.syncer.earlier.leaderReads(table) {
			delete(byTable, table) // That leader posts no record.
		}
	}
	for _, failed := range c.syncer.earlier.leaderFaults(known) {
		byTable[failed.Table] = evidence{symptom: symptom{reason: "its source fails on the leader"}}
	}
	return byTable
}

func (s sharedSource) symptom() symptom {
	reader, isAssigned := s.reader()
	switch {
	case !isAssigned:
		return symptom{reason: "its source has no reader", warningDelay: firstSyncWarningDelay}
	case s.assignment.Trouble == readerDown:
		return unreachable(reader.Name + ", which reads its source,")
	case reader.IsOverdue:
		return symptom{reason: "a sync from its source is overdue on " + reader.Name}
	case reader.cannotRead():
		return symptom{reason: "its source fails on " + reader.Name}
	case reader.Failure != nil:
		return symptom{reason: "a sync from its source was refused on " + reader.Name}
	case s.heldEntries() > 0:
		return symptom{reason: "the copy of its source that " + reader.Name + " reads lacks entries, and may lag"}
	case !reader.HasRead:
		return symptom{reason: reader.Name + " has yet to complete a sync from its source", warningDelay: firstSyncWarningDelay}
	case reader.CopiesStaleTable:
		return symptom{reason: "it is stale in the cluster from which " + reader.Name + " copies it", warningDelay: takeoverWarningDelay}
	default:
		return symptom{}
	}
}

func unreachable(importer string) symptom {
	return symptom{reason: importer + " is unreachable", warningDelay: takeoverWarningDelay, isUnreachable: true}
}
