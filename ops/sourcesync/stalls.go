package sourcesync

import (
	"maps"
	"slices"
	"time"

	"postraft/ops/api"
)

// A table is stalled while changes of its source or watched file may not reach it. Relays then defer unknown recipients instead of
// rejecting them, so all relays must come to the same answer. Each node does this whenever the board changes:
//
//  1. It derives a symptom for each table that the records do not show to be current.
//  2. A symptom becomes a stall once it has lasted for its grace period. That lets an ordinary failover or restart pass.
//  3. It posts its stalls, and prefers those of the leader to its own. So all nodes give the same reason and time.
//
// Invariant: a stall ends only when the table has no symptom. An election or a restart therefore does not end it, because a reader that
// has yet to finish its first sync is a symptom too.

// The grace periods of symptoms. A failed sync has none.
const (
	takeoverGrace  = 5 * time.Second  // for another node to take over, or for an election to end
	firstSyncGrace = 10 * time.Second // for the first sync of a reader
	firstFileGrace = 20 * time.Second // for the first import of a file, which waits until the file is stable
)

// A Stall says that a table may lack changes of its source or watched file.
type Stall = api.StaleTable

// Stalls returns the stalls in the cluster, sorted by table. It does not block. The caller must not modify the result.
func (s *Syncer) Stalls() []Stall {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	return *c.stalls.Load()
}

// IsSynchronized reports whether some node has a source or a watched file for a table. It does not block.
func (s *Syncer) IsSynchronized(table string) bool {
	c := s.coordinator.Load()
	if c == nil {
		return false
	}
	known := c.site.Load()
	_, hasSource := known.sources[table]
	return hasSource || len(known.watchers[table]) > 0
}

// A symptom is a reason to doubt that a table is current. The zero value means that there is none.
type symptom struct {
	reason string // see Stall.Reason
	grace  time.Duration
}

// symptoms returns the symptom of each table that has one.
func (c *Coordinator) symptoms(known *site) map[string]symptom {
	symptoms := map[string]symptom{}
	for table, watchers := range known.watchers {
		symptoms[table] = symptomOfWatchers(watchers)
	}
	for table, shared := range known.sources {
		symptoms[table] = shared.symptom()
	}
	for table := range c.vanishedSources(known) {
		symptoms[table] = symptom{reason: "no node defines its source any more", grace: takeoverGrace}
	}
	for table := range c.syncer.earlier.leaderSources() {
		if c.syncer.earlier.leaderReads(table) {
			delete(symptoms, table) // That leader posts no record.
		}
	}
	for _, failed := range c.syncer.earlier.leaderFaults(known) {
		symptoms[failed.Table] = symptom{reason: "its source fails on the leader"}
	}
	maps.DeleteFunc(symptoms, func(_ string, s symptom) bool { return s == symptom{} })
	return symptoms
}

func (s sharedSource) symptom() symptom {
	reader, isAssigned := s.reader()
	switch {
	case !isAssigned:
		return symptom{reason: "its source has no reader", grace: firstSyncGrace}
	case s.assignment.Trouble == readerDown:
		return symptom{reason: reader.Name + ", which reads its source, is unreachable", grace: takeoverGrace}
	case reader.IsOverdue:
		return symptom{reason: "a sync from its source is overdue on " + reader.Name}
	case reader.cannotRead():
		return symptom{reason: "its source fails on " + reader.Name}
	case reader.Failure != nil:
		return symptom{reason: "a sync from its source was refused on " + reader.Name}
	case s.heldEntries() > 0:
		return symptom{reason: "the copy of its source that " + reader.Name + " reads lacks entries, and may lag"}
	case !reader.HasRead:
		return symptom{reason: reader.Name + " has not yet read its source", grace: firstSyncGrace}
	default:
		return symptom{}
	}
}

// A stallTracker turns symptoms into stalls. It is not safe for concurrent use.
type stallTracker struct {
	firstSeen map[string]time.Time // since when each table has had a symptom
	stalls    map[string]Stall     // by table
}

// update takes the current symptoms and the stalls that the leader has posted, both by table.
func (t *stallTracker) update(symptoms map[string]symptom, ofLeader map[string]Stall, now time.Time) {
	firstSeen := map[string]time.Time{}
	stalls := map[string]Stall{}
	for table, current := range symptoms {
		since, wasSeen := t.firstSeen[table]
		if !wasSeen {
			since = now
		}
		firstSeen[table] = since

		if stall, ok := ofLeader[table]; ok {
			stalls[table] = stall
		} else if previous, ok := t.stalls[table]; ok {
			stalls[table] = Stall{Table: table, Reason: current.reason, Since: previous.Since}
		} else if now.Sub(since) >= current.grace {
			stalls[table] = Stall{Table: table, Reason: current.reason, Since: since.UTC()}
		}
	}
	t.firstSeen = firstSeen
	t.stalls = stalls
}

// sorted returns the stalls in the order of their tables.
func (t *stallTracker) sorted() []Stall {
	var stalls []Stall
	for _, table := range slices.Sorted(maps.Keys(t.stalls)) {
		stalls = append(stalls, t.stalls[table])
	}
	return stalls
}
