package cluster

// This file tells callers when the tables of this node may be out of date. They use that to defer mail instead of rejecting it, because a
// recipient that is unknown here may have been added on another node.
//
// The leader regularly confirms to each node that its tables are current. A confirmation is valid for longer than an ordinary election
// takes, so an election alone causes no outage.

import (
	"time"

	"postraft/cluster/internal/freshness"
)

// An Outage is a period in which a node has no valid confirmation from a leader, so that all its tables count as stale.
type Outage struct {
	Reason string    // a clause, such as "this node has no contact with a leader"
	Since  time.Time // when the tables were last known to be current, or else when the node was opened
}

// Outage returns the current outage of this node, if there is one. Without an outage, the call costs one reading of the clock.
func (n *Node) Outage() (Outage, bool) {
	view := n.lookups.view.Load()
	now := freshness.Moment{Clock: n.uptime(), Applied: n.fsm.State().Index}
	if !view.IsStale(now) && !n.isLockedOut() {
		return Outage{}, false
	}
	return Outage{Reason: n.outageReason(), Since: n.openedAt.Add(view.CurrentAt())}, true
}

// outageReason returns the most specific of the causes that apply.
func (n *Node) outageReason() string {
	switch {
	case n.disk.Err() != nil:
		return "this node cannot write to its disk"
	case n.survey.activeRefusal() != nil:
		return "the secret or certificate of this node does not match that of other nodes"
	case n.raft.leaderID() != "":
		return "this node has not caught up with the leader"
	default:
		return "this node has no contact with a leader"
	}
}

// Outages returns a number that grows whenever an outage begins. It is at least 1, because a node starts in an outage. A caller that
// compares it with an earlier result also notices an outage that has ended in between.
func (n *Node) Outages() uint64 {
	return n.lookups.view.Load().Outages()
}
