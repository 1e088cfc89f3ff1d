package cluster

// This file decides whether this node may answer lookups from its own copy of the tables. A wrong "not found" bounces mail, whereas an
// error only defers it. So a caller checks twice: CheckServing before any lookup, and CheckComplete before it answers "not found".
//
// CheckServingStale is the lenient form of CheckServing. The first row that applies gives the result of each:
//
//	state of the node                                   CheckServing        CheckServingStale
//	its tables are incomplete or have diverged          an error            the same error
//	it is catching up, or briefly waits for a leader    ErrBehind           nil, if recently current
//	no contact with a leader for max-staleness          ErrStale            ErrStale
//	no leader, and other nodes have newer tables        ErrCannotCatchUp    nil, if recently current
//	any other, even without a leader                    nil                 nil
//
// "Recently" means within the setting max-staleness. ErrCannotCatchUp wraps ErrBehind, so errors.Is(err, ErrBehind) matches both.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/cluster/internal/freshness"
	"postraft/dict"
	"postraft/fsm"
)

// ErrStale says that lookups are deferred because of max-staleness.
var ErrStale = fmt.Errorf("node has had no contact with a leader for longer than max-staleness: %w", dict.ErrRetry)

// ErrCannotCatchUp says that other nodes have newer tables, but that no leader reaches this node. That can last as long as a fault of
// the network.
var ErrCannotCatchUp = freshness.ErrCannotCatchUp

// CheckServing returns an error while this node must not answer lookups in a table. If the name is empty, only the node's own
// max-staleness applies.
func (n *Node) CheckServing(table string) error {
	return n.checkServing(n.maxStaleness(table))
}

// checkServing is CheckServing for a given max-staleness, where 0 means no limit.
func (n *Node) checkServing(maxStaleness time.Duration) error {
	err := n.checkFreshness()
	if err != nil && !errors.Is(err, ErrCannotCatchUp) {
		return err // These are the first two rows above.
	}
	if maxStaleness > 0 && n.raft.sinceContact() > maxStaleness {
		return ErrStale
	}
	return err // It is ErrCannotCatchUp or nil.
}

// checkFreshness returns an error if the node's tables are unusable, or behind those of the cluster. It ignores max-staleness.
func (n *Node) checkFreshness() error {
	view := n.lookups.view.Load()
	return view.Check(n.lookups.now())
}

// CheckServingStale is like CheckServing, but also lets a node answer that has recently fallen behind. The caller must call Outage to
// learn whether the answer may be outdated.
func (n *Node) CheckServingStale(table string) error {
	return n.checkServingStale(n.maxStaleness(table))
}

// checkServingStale is CheckServingStale for a given max-staleness, where 0 means no limit.
func (n *Node) checkServingStale(maxStaleness time.Duration) error {
	err := n.checkServing(maxStaleness)
	if errors.Is(err, freshness.ErrBehind) && n.wasCurrentWithin(maxStaleness) {
		return nil
	}
	return err
}

// wasCurrentWithin reports whether the tables are known to have been current at most limit ago, where 0 means no limit.
func (n *Node) wasCurrentWithin(limit time.Duration) bool {
	if limit <= 0 {
		return true
	}
	currentAt := n.lookups.view.Load().CurrentAt() // as an uptime; 0 after a start, when the age of the tables is unknown
	return currentAt != 0 && n.uptime()-currentAt <= limit
}

// maxStaleness returns the stricter one of the node's and the table's limit, or 0 if neither has one.
func (n *Node) maxStaleness(name string) time.Duration {
	table, exists := n.fsm.State().Table(name)
	if !exists {
		return n.cfg.MaxStaleness
	}
	return dict.StricterLimit(n.cfg.MaxStaleness, table.Settings.MaxStaleness)
}

// CheckComplete returns an error if the cluster may have keys that this node lacks. Call it before answering "not found" or listing a
// table.
func (n *Node) CheckComplete() error {
	if n.lookups.isKnownBehind() {
		return freshness.ErrBehind
	}
	if n.isLockedOut() {
		return errLockedOut
	}
	return nil
}

// isLockedOut reports whether the cluster continues without this node, because it refuses the node's secret or certificate.
func (n *Node) isLockedOut() bool {
	refusal := n.survey.activeRefusal() // It is nil unless other members refuse this node.
	return refusal != nil && refusal.LockedOut
}

// WaitReady returns when this node answers lookups. If ctx or the node ends first, the error says why it does not answer.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.lookups.received: // The node has got its first complete copy of the tables. Polling is pointless before that.
	case <-ctx.Done():
	case <-n.ctx.Done():
	}
	for {
		notReady := n.CheckServing("")
		if notReady == nil {
			return nil
		}
		if err := n.raft.backOff(ctx); err != nil {
			return fmt.Errorf("%w (stopped waiting: %w)", notReady, err)
		}
	}
}

// State returns a consistent view of all tables. It fails if some lookup would fail.
func (n *Node) State() (*fsm.State, error) {
	if err := n.CheckServing(""); err != nil {
		return nil, err
	}
	if err := n.CheckComplete(); err != nil {
		return nil, err
	}
	s := n.fsm.State()
	if s.HasUncommittedTail() {
		return nil, fmt.Errorf("the newest entries of this node's log may be uncommitted: %w", dict.ErrRetry)
	}
	return s, nil
}

// FSM returns the state machine, even while lookups must not be answered.
func (n *Node) FSM() *fsm.FSM { return n.fsm }
