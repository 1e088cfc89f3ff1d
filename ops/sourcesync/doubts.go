package sourcesync

import (
	"maps"
	"slices"
	"time"
)

// A node doubts a synchronized table from the moment when the table has a symptom (evidence.go) or is interrupted. These are the
// interruptions:
//
//   - The node starts, or has an outage.
//   - A snapshot replaces the table.
//   - The table's importer becomes unreachable.
//
// Invariant: a doubt ends only when the table has no symptom, and a receipt shows that this node has the result of a sync which began
// after the latest interruption (receipts.go). Time decides only when a doubt deserves a warning.

// awaitingSync is the reason for a doubt without a symptom.
const awaitingSync = "it awaits its first sync after a restart, an outage or a restore"

// A doubt is the state of one stalled table.
type doubt struct {
	stall     Stall
	symptom   symptom
	requested uint64    // the index at which a sync must have begun; 0 if any receipt will do
	waitsFrom time.Time // from when the delay of the warning counts
}

// An observation is what a node knows at one moment.
type observation struct {
	now      time.Time
	applied  uint64
	isCutOff bool // the node is in an outage, so its board and its index may be outdated

	evidence    map[string]evidence // by table
	interrupted map[string]bool     // the tables that were restored, or all if an outage has ended, since the previous observation
	ofLeader    map[string]Stall    // the stalls that the leader has posted
}

// doubts has the doubt of each stalled table.
type doubts map[string]doubt

// resumeDoubts returns the doubts of a node that starts, given the stalls that it has posted before.
func resumeDoubts(posted map[string]Stall) doubts {
	resumed := doubts{}
	for table, stall := range posted {
		resumed[table] = doubt{stall: stall}
	}
	return resumed
}

// after returns the doubts that follow from an observation.
func (d doubts) after(seen observation) doubts {
	next := doubts{}
	for table, found := range seen.evidence {
		current, wasDoubted := d[table]
		if !wasDoubted {
			current = doubt{stall: Stall{Table: table, Since: seen.now.UTC(), Transient: true}, waitsFrom: seen.now}
		}
		hasLostImporter := found.symptom.isUnreachable && !current.symptom.isUnreachable
		if seen.interrupted[table] || hasLostImporter {
			current.requested = seen.applied + 1
		}
		current.symptom = found.symptom

		isAnswered := slices.ContainsFunc(found.receipts, func(r receipt) bool { return r.answers(current.requested, seen.applied) })
		if seen.isCutOff || found.symptom != (symptom{}) || !isAnswered {
			next[table] = current.describe(seen)
		}
	}
	return next
}

// describe returns the doubt with its reason and its warning up to date. The leader's stall is preferred, so that all nodes give the same
// reason and time.
func (d doubt) describe(seen observation) doubt {
	cause := d.symptom
	if cause == (symptom{}) {
		cause = symptom{reason: awaitingSync, warningDelay: firstSyncWarningDelay}
	} else if stall, isPosted := seen.ofLeader[d.stall.Table]; isPosted {
		d.stall = stall
		return d
	}

	if seen.isCutOff {
		d.waitsFrom = seen.now // The outage has its own warning.
	}
	d.stall.Reason = cause.reason
	if seen.now.Sub(d.waitsFrom) >= cause.warningDelay {
		d.stall.Transient = false
	}
	return d
}

// stalls returns the stalls in the order of their tables.
func (d doubts) stalls() []Stall {
	var stalls []Stall
	for _, table := range slices.Sorted(maps.Keys(d)) {
		stalls = append(stalls, d[table].stall)
	}
	return stalls
}

// stallsToPost returns the stalls that concern all nodes and deserve a warning, by table.
func (d doubts) stallsToPost() map[string]Stall {
	stalls := map[string]Stall{}
	for table, current := range d {
		if current.symptom != (symptom{}) && !current.stall.Transient {
			stalls[table] = current.stall
		}
	}
	return stalls
}

// requests returns the indexes that this node requests, by table.
func (d doubts) requests() map[string]uint64 {
	requests := map[string]uint64{}
	for table, current := range d {
		if current.requested > 0 {
			requests[table] = current.requested
		}
	}
	return requests
}
