package sourcesync

import (
	"maps"
	"slices"
	"time"

	"postraft/ops/api"
)

// This file is the state machine with which each node decides whether a synchronized table is stale. A table becomes stale in two ways:
//
//   - It has a cause, which is a present fault such as a failing source (causes.go).
//   - There was an interruption, during which the node may have missed a cause: it has started, or was cut off from the cluster, or a
//     snapshot has replaced the table, or the importer has become unreachable.
//
// For example, a node rejoins the cluster at raft index 100, and requests a sync that begins at index 101 or later. The importer runs one
// and posts a receipt for it (receipts.go). Once the node has applied the result, the table is current again.
//
// Invariant: a table becomes current only when it has no cause, and a receipt shows that this node has the result of a sync which began
// after the latest interruption. Time decides only when a stale table deserves a warning.

// awaitingSync is the reason why a table without a cause is stale.
const awaitingSync = "it awaits its first sync after a restart, an outage or a restore"

type staleState struct {
	published api.StaleTable // it causes no warning while Transient is true
	cause     cause          // the zero value if the table only awaits a receipt
	requested uint64         // the raft index at or after which a sync must have begun; 0 if any receipt will do

	// delayStart is when the delay of the warning began. The zero time means that the delay is over.
	delayStart time.Time
}

// newStaleState returns the state of a table that is stale from now on, and causes no warning yet.
func newStaleState(table string, now time.Time) staleState {
	return staleState{published: api.StaleTable{Table: table, Since: now.UTC(), Transient: true}, delayStart: now}
}

func (s staleState) hasCause() bool {
	return s.cause != cause{}
}

// An observation is what a node knows at one moment.
type observation struct {
	now      time.Time
	applied  uint64 // the raft index that the node has applied
	isCutOff bool   // the node has lost contact with the leader, so what it knows may be outdated

	imports     map[string]importStatus   // by table
	interrupted map[string]bool           // the tables that were restored, or all if an outage has ended, since the previous observation
	ofLeader    map[string]api.StaleTable // the stale tables that the leader has posted
}

// staleStates has the state of each stale table. A table without one is current.
type staleStates map[string]staleState

// resumeStaleStates returns the states of a node that starts, given the stale tables that it posted before. Only those with a warning are
// posted, so their delay is over.
func resumeStaleStates(posted map[string]api.StaleTable) staleStates {
	resumed := staleStates{}
	for table, published := range posted {
		resumed[table] = staleState{published: published}
	}
	return resumed
}

// advance returns the states that follow from an observation. It does not modify s.
func (s staleStates) advance(seen observation) staleStates {
	next := staleStates{}
	for table, found := range seen.imports {
		// A current table gets a state too, which is dropped again below if all is well.
		state, wasStale := s[table]
		if !wasStale {
			state = newStaleState(table, seen.now)
		}
		hasLostImporter := found.cause.isUnreachable && !state.cause.isUnreachable
		if seen.interrupted[table] || hasLostImporter {
			state.requested = seen.applied + 1
		}
		if state.cause.isPlanned && !found.cause.isPlanned {
			state.delayStart = seen.now
		}
		state.cause = found.cause

		hasReceipt := slices.ContainsFunc(found.receipts, func(r receipt) bool { return r.satisfies(state.requested, seen.applied) })
		isCurrent := hasReceipt && !state.hasCause() && !seen.isCutOff
		if !isCurrent {
			next[table] = state.withReasonAndWarning(seen)
		}
	}
	return next
}

// withReasonAndWarning returns the state with the present reason, and with the warning turned on if its delay has passed.
func (s staleState) withReasonAndWarning(seen observation) staleState {
	// All nodes see the same cause. They repeat what the leader has posted, so that they also give the same reason and time.
	ofLeader, isPosted := seen.ofLeader[s.published.Table]
	if s.hasCause() && isPosted {
		s.published = ofLeader
		return s
	}

	shown := cause{reason: awaitingSync, warningDelay: firstSyncWarningDelay}
	if s.hasCause() {
		shown = s.cause
	}
	s.published.Reason = shown.reason
	if seen.isCutOff {
		s.delayStart = seen.now // The outage has its own warning, so this one waits until that is over.
	}
	if seen.now.Sub(s.delayStart) >= shown.warningDelay {
		s.published.Transient = false
	}
	return s
}

// list returns the stale tables, sorted by name.
func (s staleStates) list() []api.StaleTable {
	var list []api.StaleTable
	for _, table := range slices.Sorted(maps.Keys(s)) {
		published := s[table].published
		published.IsImporterDown = s[table].cause.isUnreachable
		list = append(list, published)
	}
	return list
}

// toPost returns the stale tables that concern all nodes and deserve a warning, by table.
func (s staleStates) toPost() map[string]api.StaleTable {
	posted := map[string]api.StaleTable{}
	for table, state := range s {
		if state.hasCause() && !state.published.Transient {
			posted[table] = state.published
		}
	}
	return posted
}

// requests returns the indexes that this node requests, by table.
func (s staleStates) requests() map[string]uint64 {
	requests := map[string]uint64{}
	for table, state := range s {
		if state.requested > 0 {
			requests[table] = state.requested
		}
	}
	return requests
}
