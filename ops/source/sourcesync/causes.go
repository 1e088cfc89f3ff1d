package sourcesync

import (
	"time"
)

// Each node posts a record about the tables that it imports. This file derives from those records the status of each import: the cause that
// makes its table stale, such as "its source fails on mx1", and the receipts of successful syncs. It keeps no state, so all nodes with the
// same records come to the same result. stalestate.go adds what only this node knows.

// A cause makes a table stale at once. These delays only keep an ordinary failover or restart from causing a warning.
const (
	takeoverWarningDelay  = 5 * time.Second  // for another node to take over, or for an election to end
	firstSyncWarningDelay = 20 * time.Second // for the first sync after an interruption
	heldWarningDelay      = 3 * time.Minute  // for a script to finish a watched file, and for the watcher's wait of a minute
)

// An importStatus is what the records say about one table that has a source or a watched file.
type importStatus struct {
	cause    cause
	receipts []receipt // of the importers that work
}

// A cause is a fault that keeps changes from reaching a table. The zero value means that there is none.
type cause struct {
	reason       string // see api.StaleTable
	warningDelay time.Duration

	// isUnreachable says that the importer does not answer. When it does again, its record may still be the one from before.
	isUnreachable bool

	// isPlanned says that the importer waits on purpose. That time does not count towards the warning for whatever follows.
	isPlanned bool
}

// importStatuses returns the status of each synchronized table. known has the records of all nodes. If a table occurs in several of
// the loops below, the last one decides.
func (c *Coordinator) importStatuses(known *site) map[string]importStatus {
	byTable := map[string]importStatus{}
	for table, watchers := range known.watchers {
		byTable[table] = statusOfWatchers(watchers)
	}
	for table, shared := range known.sources {
		reader, _ := shared.reader()
		byTable[table] = importStatus{cause: shared.cause(), receipts: []receipt{reader.Receipt}}
	}
	for table := range c.vanishedSources(known) {
		byTable[table] = importStatus{cause: cause{reason: "no node defines its source any more", warningDelay: takeoverWarningDelay}}
	}
	return byTable
}

func (s sharedSource) cause() cause {
	reader, isAssigned := s.reader()
	switch {
	case !isAssigned:
		return cause{reason: "its source has no reader", warningDelay: firstSyncWarningDelay}
	case s.assignment.Trouble == readerDown:
		return unreachable(reader.Name + ", which reads its source,")
	case reader.IsOverdue:
		return cause{reason: "a sync from its source is overdue on " + reader.Name}
	case reader.cannotRead():
		return cause{reason: "its source fails on " + reader.Name}
	case reader.IsEmptied:
		return cause{reason: "it is emptied: " + reader.Name + " finds no entries on its server"}
	case reader.Failure != nil:
		return cause{reason: "a sync from its source was refused on " + reader.Name}
	case s.heldEntries() > 0:
		return cause{reason: "the server that " + reader.Name + " reads lacks entries, and may lag"}
	case !reader.HasRead:
		return cause{reason: reader.Name + " has yet to complete a sync from its source", warningDelay: firstSyncWarningDelay}
	case reader.IsRemoteStale:
		return cause{reason: "it is stale in the cluster from which " + reader.Name + " reads it", warningDelay: takeoverWarningDelay}
	default:
		return cause{}
	}
}

func unreachable(importer string) cause {
	return cause{reason: importer + " is unreachable", warningDelay: takeoverWarningDelay, isUnreachable: true}
}
