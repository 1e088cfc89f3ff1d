package cluster

// This file decides whether this node may answer lookups from its own copy of the tables. A wrong "not found" bounces mail, whereas an
// error only defers it. So a caller checks twice:
//
//  1. Before any lookup, CheckServing requires that the node has caught up with the leader that it knows, and that its last contact with a
//     leader is within the setting max-staleness.
//  2. Before the answer "not found", CheckComplete also requires that the node knows of no change that it lacks.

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

// CheckServing returns an error while this node must not answer lookups in a table. An empty name means the tables without a
// max-staleness of their own.
func (n *Node) CheckServing(table string) error {
	return n.checkServing(n.maxStaleness(table))
}

// checkServing is CheckServing for a given limit of staleness, where 0 means no limit.
func (n *Node) checkServing(limit time.Duration) error {
	err := n.lookups.view.Load().Check(n.lookups.now())
	if err != nil && !errors.Is(err, ErrCannotCatchUp) {
		return err
	}
	// ErrStale takes precedence, because CheckServingStale may overlook ErrCannotCatchUp.
	if limit > 0 && n.raft.sinceContact() > limit {
		return ErrStale
	}
	return err
}

// CheckServingStale is CheckServing for a caller that can cope with stale tables, because it asks Outage about them. It lets a node
// answer that is behind the leader, provided that its tables were once complete, and were current within max-staleness.
func (n *Node) CheckServingStale(table string) error {
	return n.checkServingStale(n.maxStaleness(table))
}

func (n *Node) checkServingStale(limit time.Duration) error {
	err := n.checkServing(limit)
	if errors.Is(err, freshness.ErrBehind) && n.wasCurrentWithin(limit) {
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

// CheckComplete returns an error if a key that this node's tables lack may well exist. Callers of CheckServing must call it before
// they answer "not found" or list a table.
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
	refusal := n.survey.activeRefusal()
	return refusal != nil && refusal.LockedOut
}

// WaitReady returns when this node answers lookups. If ctx or the node ends first, the error says why it does not answer.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.lookups.received:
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
