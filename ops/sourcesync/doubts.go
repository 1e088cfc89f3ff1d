package sourcesync

import (
	"maps"
	"slices"
	"time"
)

// Some tables are synchronized from a source, such as an SQL database, by one node: their importer. This file is the state machine with
// which each node decides whether such a table may be out of date. While it may, the node has a doubt about it, and publishes that as a
// Stall. A doubt begins in two ways:
//
//   - The table has a symptom, which is a present sign of trouble, such as a failing source (evidence.go).
//   - There was an interruption, during which the node may have missed a symptom: it has started, or was cut off from the cluster, or a
//     snapshot has replaced the table, or the importer has become unreachable.
//
// For example, a node rejoins the cluster at raft index 100, and requests a sync that begins at index 101 or later. The importer runs one
// and posts a receipt for it (receipts.go). Once the node has applied the result, the doubt ends.
//
// Invariant: a doubt ends only when the table has no symptom, and a receipt shows that this node has the result of a sync which began
// after the latest interruption. Time decides only when a doubt deserves a warning.

// awaitingSync is the reason for a doubt without a symptom.
const awaitingSync = "it awaits its first sync after a restart, an outage or a restore"

// A doubt is the state of one table that may be out of date.
type doubt struct {
	stall     Stall   // what the node publishes; it causes no warning while stall.Transient is true
	symptom   symptom // the zero value if the doubt only awaits a receipt
	requested uint64  // the raft index at or after which a sync must have begun; 0 if any receipt will do

	// delayStart is when the delay of the warning began. The zero time means that the delay is over.
	delayStart time.Time
}

// newDoubt returns a doubt that begins now, and causes no warning yet.
func newDoubt(table string, now time.Time) doubt {
	return doubt{stall: Stall{Table: table, Since: now.UTC(), Transient: true}, delayStart: now}
}

func (d doubt) hasSymptom() bool {
	return d.symptom != symptom{}
}

// An observation is what a node knows at one moment.
type observation struct {
	now      time.Time
	applied  uint64 // the raft index that the node has applied
	isCutOff bool   // the node has lost contact with the leader, so what it knows may be outdated

	evidence    map[string]evidence // by table
	interrupted map[string]bool     // the tables that were restored, or all if an outage has ended, since the previous observation
	ofLeader    map[string]Stall    // the stalls that the leader has posted
}

// doubts has the doubt of each stalled table.
type doubts map[string]doubt

// resumeDoubts returns the doubts of a node that starts, given the stalls that it posted before. Only stalls with a warning are posted,
// so their delay is over.
func resumeDoubts(posted map[string]Stall) doubts {
	resumed := doubts{}
	for table, stall := range posted {
		resumed[table] = doubt{stall: stall}
	}
	return resumed
}

// advance returns the doubts that follow from an observation. It does not modify d.
func (d doubts) advance(seen observation) doubts {
	next := doubts{}
	for table, found := range seen.evidence {
		// A table without a doubt gets one on trial, which is dropped again below if all is well.
		current, wasDoubted := d[table]
		if !wasDoubted {
			current = newDoubt(table, seen.now)
		}
		hasLostImporter := found.symptom.isUnreachable && !current.symptom.isUnreachable
		if seen.interrupted[table] || hasLostImporter {
			current.requested = seen.applied + 1
		}
		current.symptom = found.symptom

		hasReceipt := slices.ContainsFunc(found.receipts, func(r receipt) bool { return r.satisfies(current.requested, seen.applied) })
		isUpToDate := hasReceipt && !current.hasSymptom() && !seen.isCutOff
		if !isUpToDate {
			next[table] = current.withUpdatedStall(seen)
		}
	}
	return next
}

// withUpdatedStall returns the doubt with the present reason in its stall, and with the warning turned on if its delay has passed.
func (d doubt) withUpdatedStall(seen observation) doubt {
	// All nodes see the same symptom. They copy the leader's stall, so that they also give the same reason and time.
	leaderStall, isPosted := seen.ofLeader[d.stall.Table]
	if d.hasSymptom() && isPosted {
		d.stall = leaderStall
		return d
	}

	cause := symptom{reason: awaitingSync, warningDelay: firstSyncWarningDelay}
	if d.hasSymptom() {
		cause = d.symptom
	}
	d.stall.Reason = cause.reason
	if seen.isCutOff {
		d.delayStart = seen.now // The outage has its own warning, so this one waits until that is over.
	}
	if seen.now.Sub(d.delayStart) >= cause.warningDelay {
		d.stall.Transient = false
	}
	return d
}

// stalls returns the stalls in the order of their tables.
func (d doubts) stalls() []Stall {
	var stalls []Stall
	for _, table := range slices.Sorted(maps.Keys(d)) {
		stall := d[table].stall
		stall.IsImporterDown = d[table].symptom.isUnreachable
		stalls = append(stalls, stall)
	}
	return stalls
}

// stallsToPost returns the stalls that concern all nodes and deserve a warning, by table.
func (d doubts) stallsToPost() map[string]Stall {
	stalls := map[string]Stall{}
	for table, current := range d {
		if current.hasSymptom() && !current.stall.Transient {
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
