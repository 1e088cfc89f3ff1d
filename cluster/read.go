package cluster

import (
	"fmt"
	"slices"
	"time"

	"postraft/dict"
)

// This file decides whether a node may answer a lookup from its own tables. A "not found" from tables that lack an entry bounces
// mail. An error only defers mail. So a node answers in two cases:
//
//   - The tables are current: a leader has proved that they have all that was committed a moment ago.
//   - The node has no leader and knows of no newer tables. This is a deliberate risk: otherwise the loss of quorum would stop all
//     mail. The node first waits leaderWait for a leader if it has just started, has stood still, or was behind when it lost the
//     leader. Node.CheckServing ends this case after the operator's max-staleness.
//
// A node whose disk fails cannot catch up. It keeps returning the entries that it has, but once it knows of newer tables it no
// longer claims that a key does not exist (Node.CheckComplete).
//
// All functions here are pure; lookupGuard calls them. All times are readings of the node's own monotonic clock, which is 0
// when the node is opened.

const (
	leaderWait   = 5 * time.Second
	tickInterval = 250 * time.Millisecond // between two calls of afterTick
	maxTickGap   = 2 * time.Second        // a longer time without a tick shows that the process was stopped
)

var (
	errNeverReady  = fmt.Errorf("node has not received the cluster's tables yet: %w", dict.ErrRetry)
	errBehind      = fmt.Errorf("node is behind the cluster and has not caught up yet: %w", dict.ErrRetry)
	errWrongTables = fmt.Errorf("this node's tables have diverged and are being replaced: %w", dict.ErrRetry)
)

// A tablesState says what the tables of a node are worth. While the node runs, the state only moves down this list.
type tablesState int

const (
	tablesIncomplete tablesState = iota // the node is new: its tables have never been current
	tablesReceived                      // the tables were current at least once, perhaps before a restart
	tablesWrong                         // the leader has found that the tables differ; the node restarts without them
)

// A proof says: "when your clock showed Clock, the commit index was at most Commit". It is raft's ReadIndex, sent unasked. The
// node tells the leader its clock, and the leader sends that reading back in a proof. A proof that arrives late is still true.
type proof struct {
	Clock  time.Duration
	Commit uint64
}

// A moment is what a node observes at one time.
type moment struct {
	clock       time.Duration
	applied     uint64 // index of the newest log entry that the tables contain
	hearsLeader bool   // the node leads, follows or is about to; false with a failing disk, as no entries can come then
	diskFails   bool
}

// A view is what a node remembers about its tables. A view is immutable: the methods named after… return the next view.
type view struct {
	tables             tablesState
	proofs             []proof       // oldest first; each is for a time after awakeSince
	maxProofAge        time.Duration // older proofs do not count; 4 s by default
	lastTick           time.Duration
	awakeSince         time.Duration // when the node was opened, or when its last standstill ended
	waitForLeaderUntil time.Duration // end of the leaderWait; 0 if the tables were current when a leader was last heard
	currentAt          time.Duration // Clock of the newest proof whose entries the tables have had; 0 if there was none
	missing            uint64        // index of a change that another node has reported and the tables lacked; 0 if there is none
}

// newView returns the view of a node that has just been opened.
func newView(tables tablesState, maxProofAge time.Duration) view {
	return view{tables: tables, maxProofAge: maxProofAge, waitForLeaderUntil: leaderWait}
}

// check returns nil if a lookup may be answered now.
func (v view) check(now moment) error {
	switch {
	case v.tables == tablesWrong:
		return errWrongTables
	case v.tables == tablesIncomplete:
		return errNeverReady
	case v.missedTicks(now):
		return errBehind
	case v.isCurrent(now):
		return nil
	case v.isKnownBehind(now) && !now.diskFails:
		return errBehind
	case !now.hearsLeader && now.clock >= v.waitForLeaderUntil: // the deliberate risk
		return nil
	}
	return errBehind
}

// isCurrent reports whether the tables have every entry that was committed maxProofAge ago.
func (v view) isCurrent(now moment) bool {
	return slices.ContainsFunc(v.proofs, func(p proof) bool { return now.clock-p.Clock < v.maxProofAge && now.applied >= p.Commit })
}

// isKnownBehind reports whether the tables are not current, and lack a change that another node has reported.
func (v view) isKnownBehind(now moment) bool {
	return now.applied < v.missing && !v.isCurrent(now)
}

// missedTicks reports whether the process has stood still since the last tick.
func (v view) missedTicks(now moment) bool { return now.clock-v.lastTick > maxTickGap }

// afterTick returns the view after some time has passed.
func (v view) afterTick(now moment) view {
	if v.missedTicks(now) {
		v = v.afterStandstill(now)
	}
	v.lastTick = now.clock
	for _, p := range v.proofs {
		if now.applied >= p.Commit {
			v.currentAt = max(v.currentAt, p.Clock)
		}
	}
	switch {
	case v.isCurrent(now):
		v.tables = max(v.tables, tablesReceived) // incomplete tables become received, wrong ones stay wrong
		v.waitForLeaderUntil = 0                 // if the leader is lost now, lookups continue without a break
		v.missing = 0
	case now.hearsLeader:
		v.waitForLeaderUntil = now.clock + leaderWait
	}
	return v
}

// afterStandstill returns the view of a node whose process was stopped, or whose machine was suspended. The cluster has gone on
// meanwhile, so the node knows as little as after a start. afterTick notices a stopped process. A suspension stops the clock
// too, so lookupGuard notices that case by the leader's clock.
func (v view) afterStandstill(now moment) view {
	v.proofs, v.awakeSince, v.waitForLeaderUntil = nil, now.clock, now.clock+leaderWait
	return v
}

// afterProof returns the view with one more proof. lookupGuard has checked that p is not from before a restart. Earlier proofs
// stay until they are too old: a busy node may have applied their Commit, but not yet the Commit of p.
func (v view) afterProof(p proof) view {
	if p.Clock > max(v.awakeSince, v.provedAt()) {
		recent := slices.DeleteFunc(slices.Clone(v.proofs), func(old proof) bool { return p.Clock-old.Clock >= v.maxProofAge })
		v.proofs = append(recent, p)
	}
	return v
}

// afterProgress returns the view after another node of the cluster has reported its progress.
//
// When the leader fails during a write, some followers have applied the write and others have not. That difference is within the
// usual delay of replication, and must not stop lookups if quorum is lost at that moment. So the report is ignored if both nodes
// were current until about the same time.
func (v view) afterProgress(now moment, other progress) view {
	if other.Changed <= now.applied || v.isCurrent(now) {
		return v
	}
	if v.currentAt > 0 && other.CurrentAgo != nil {
		otherCurrentAt := now.clock - *other.CurrentAgo
		if otherCurrentAt < v.currentAt+v.maxProofAge/2 {
			return v
		}
	}
	v.missing = max(v.missing, other.Changed)
	return v
}

// provedAt returns the Clock of the newest proof, 0 if there is none.
func (v view) provedAt() time.Duration {
	if len(v.proofs) == 0 {
		return 0
	}
	return v.proofs[len(v.proofs)-1].Clock
}
