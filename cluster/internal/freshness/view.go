package freshness

import (
	"fmt"
	"slices"
	"time"

	"postraft/dict"
)

const (
	// LeaderWait is how long a node that may be behind waits for a leader, before it answers without one.
	LeaderWait = 5 * time.Second

	// TickInterval is how often a node must call View.AfterTick.
	TickInterval = 250 * time.Millisecond

	// maxTickGap is the longest time between two ticks of a running process. A longer gap shows that the process was paused.
	maxTickGap = 2 * time.Second
)

// These are the reasons to defer a lookup.
var (
	ErrNeverReady = fmt.Errorf("node has not received the cluster's tables yet: %w", dict.ErrRetry)
	ErrBehind     = fmt.Errorf("node is behind the cluster and has not caught up yet: %w", dict.ErrRetry)
	ErrDiverged   = fmt.Errorf("this node's tables have diverged and are being replaced: %w", dict.ErrRetry)

	// ErrCannotCatchUp is the ErrBehind that may last: other nodes have newer tables, but no leader delivers them.
	ErrCannotCatchUp = fmt.Errorf("no leader reaches this node: %w", ErrBehind)
)

// A TablesState says whether the tables of a node are usable.
type TablesState int

// While a node runs, the state only moves down this list.
const (
	Incomplete TablesState = iota // the node is new: its tables have never been current
	Received                      // the tables were current at least once, perhaps before a restart
	Diverged                      // the leader has found that the tables differ; the node restarts without them
)

// A Moment is what a node observes at one time.
type Moment struct {
	Clock     time.Duration
	Applied   uint64 // index of the newest log entry that the tables contain
	HasLeader bool   // the node leads, follows or is about to; false with a failing disk, as no entries can come then
	DiskFails bool
}

// Progress is what a node tells other nodes about its tables.
type Progress struct {
	Cluster string `json:"cluster,omitempty"` // id of the node's cluster
	Leader  string `json:"leader,omitempty"`  // server id of the leader that the node follows; empty if there is none

	// Changed is the index of the newest change of a table. Caches are left out: they change all the time, and a missing entry in
	// one bounces no mail.
	Changed uint64 `json:"changed,omitempty"`

	// CurrentAgo is how long ago the tables were last proved current. It is nil if they have not been since the node started.
	CurrentAgo *time.Duration `json:"current_ago,omitempty"`
}

// A View is what a node remembers about its tables. A View is immutable: the methods named After… return the next one.
type View struct {
	tables             TablesState
	proofs             []Proof       // oldest first; each is for a time after awakeSince
	maxProofAge        time.Duration // older proofs do not count; 4 s by default
	lastTick           time.Duration
	awakeSince         time.Duration // when the node was opened, or when its last pause ended
	waitForLeaderUntil time.Duration // end of the LeaderWait; 0 if the tables were current at the last contact with a leader
	currentAt          time.Duration // see CurrentAt
	outages            uint64        // see Outages
	inOutage           bool          // the tables have not been current at any tick since the latest outage began
	missing            uint64        // index of a change that another node has reported and the tables lacked; 0 if there is none
}

// NewView returns the view of a node that has just been opened.
func NewView(tables TablesState, maxProofAge time.Duration) View {
	return View{tables: tables, maxProofAge: maxProofAge, waitForLeaderUntil: LeaderWait, outages: 1, inOutage: true}
}

// Check returns nil if a reader that knows nothing about stale tables may be answered now.
func (v View) Check(now Moment) error {
	switch {
	case v.tables == Diverged:
		return ErrDiverged
	case v.tables == Incomplete:
		return ErrNeverReady
	case v.missedTicks(now):
		return ErrBehind
	case v.IsCurrent(now):
		return nil
	case now.HasLeader || now.Clock < v.waitForLeaderUntil:
		return ErrBehind
	case v.IsKnownBehind(now) && !now.DiskFails:
		return ErrCannotCatchUp
	}
	return nil // This is the deliberate risk of the package comment.
}

// IsCurrent reports whether the tables have every entry that was committed maxProofAge ago.
func (v View) IsCurrent(now Moment) bool {
	return slices.ContainsFunc(v.proofs, func(p Proof) bool { return now.Clock-p.Clock < v.maxProofAge && now.Applied >= p.Commit })
}

// IsStale reports whether the node lacks a proof that its tables are current. It uses only the Clock and the Applied of the moment.
func (v View) IsStale(now Moment) bool {
	return v.missedTicks(now) || !v.IsCurrent(now)
}

// Outages returns a number that grows whenever the tables become stale. The start of the node counts as the first outage.
func (v View) Outages() uint64 {
	return v.outages
}

// IsKnownBehind reports whether the tables are not current, and lack a change that another node has reported.
func (v View) IsKnownBehind(now Moment) bool {
	return now.Applied < v.missing && !v.IsCurrent(now)
}

// MayBeKnownBehind reports whether IsKnownBehind can be true at any moment. It usually saves the cost of observing a Moment.
func (v View) MayBeKnownBehind() bool {
	return v.missing != 0
}

// Tables returns the state of the tables.
func (v View) Tables() TablesState {
	return v.tables
}

// CurrentAt returns the Clock of the newest proof whose entries the tables have had, or 0 if there was none.
func (v View) CurrentAt() time.Duration {
	return v.currentAt
}

// ProvedAt returns the Clock of the newest proof, or 0 if there is none.
func (v View) ProvedAt() time.Duration {
	if len(v.proofs) == 0 {
		return 0
	}
	return v.proofs[len(v.proofs)-1].Clock
}

// NeedsProof reports whether the node has no proof that still counts at this time.
func (v View) NeedsProof(clock time.Duration) bool {
	return v.ProvedAt() == 0 || clock-v.ProvedAt() >= v.maxProofAge
}

// missedTicks reports whether the process was paused since the last tick.
func (v View) missedTicks(now Moment) bool {
	return now.Clock-v.lastTick > maxTickGap
}

// AfterTick returns the view after some time has passed.
func (v View) AfterTick(now Moment) View {
	if v.missedTicks(now) {
		v = v.AfterPause(now)
	}
	v.lastTick = now.Clock
	for _, p := range v.proofs {
		if now.Applied >= p.Commit {
			v.currentAt = max(v.currentAt, p.Clock)
		}
	}
	isCurrent := v.IsCurrent(now)
	if !isCurrent && !v.inOutage {
		v.outages++
	}
	v.inOutage = !isCurrent
	switch {
	case isCurrent:
		if v.tables == Incomplete {
			v.tables = Received
		}
		v.waitForLeaderUntil = 0 // If the leader is lost now, lookups continue without a break.
		v.missing = 0
	case now.HasLeader:
		v.waitForLeaderUntil = now.Clock + LeaderWait
	}
	return v
}

// AfterPause returns the view of a node whose process was stopped, or whose machine was suspended. The cluster has continued
// meanwhile, so the node knows as little as after a start. AfterTick notices a stopped process. A suspension stops the clock
// too, so the caller must notice that case, by the leader's clock.
func (v View) AfterPause(now Moment) View {
	v.proofs = nil
	v.outages++
	v.inOutage = true
	v.awakeSince = now.Clock
	v.waitForLeaderUntil = now.Clock + LeaderWait
	return v
}

// AfterProof returns the view with one more proof. The caller must have checked that p is not from before a restart. Earlier proofs
// stay until they are too old: a busy node may have applied their Commit, but not yet the Commit of p.
func (v View) AfterProof(p Proof) View {
	if p.Clock > max(v.awakeSince, v.ProvedAt()) {
		recent := slices.DeleteFunc(slices.Clone(v.proofs), func(old Proof) bool { return p.Clock-old.Clock >= v.maxProofAge })
		v.proofs = append(recent, p)
	}
	return v
}

// AfterProgress returns the view after another node of the cluster has reported its progress.
//
// When the leader fails during a write, some followers have applied the write and others have not. That difference is within the
// usual delay of replication, and must not stop lookups if quorum is lost at that moment. So the report is ignored if both nodes
// were current until about the same time.
func (v View) AfterProgress(now Moment, other Progress) View {
	if other.Changed <= now.Applied || v.IsCurrent(now) {
		return v
	}
	if v.currentAt > 0 && other.CurrentAgo != nil {
		otherCurrentAt := now.Clock - *other.CurrentAgo
		if otherCurrentAt < v.currentAt+v.maxProofAge/2 {
			return v
		}
	}
	v.missing = max(v.missing, other.Changed)
	return v
}

// AfterDivergence returns the view of a node whose tables are known to differ from those of the majority.
func (v View) AfterDivergence() View {
	v.tables = Diverged
	return v
}
