package cluster

import (
	"time"

	"postraft/cluster/internal/freshness"
)

// An Outage is a period in which a node has no proof that the changes of the cluster reach it, so that all its tables are stale.
type Outage struct {
	Reason string    // a clause, such as "this node has no contact with a leader"
	Since  time.Time // when the tables were last known to be current, or else when the node was opened
}

// Outage returns the outage in which this node is, if any. A proof outlasts an ordinary election, so that is none. Without an
// outage, the call costs one reading of the clock.
func (n *Node) Outage() (Outage, bool) {
	view := n.lookups.view.Load()
	now := freshness.Moment{Clock: n.uptime(), Applied: n.fsm.State().Index}
	if !view.IsStale(now) && !n.isLockedOut() {
		return Outage{}, false
	}

	outage := Outage{Since: n.openedAt.Add(view.CurrentAt())}
	switch {
	case n.disk.Err() != nil:
		outage.Reason = "this node cannot write to its disk"
	case n.survey.activeRefusal() != nil:
		outage.Reason = "the secret or certificate of this node does not match that of other nodes"
	case n.raft.leaderID() != "":
		outage.Reason = "this node has not caught up with the leader"
	default:
		outage.Reason = "this node has no contact with a leader"
	}
	return outage, true
}

// Outages returns a number that grows whenever an outage begins. It is at least 1, because a node starts in an outage. A caller that
// compares it with an earlier result also notices an outage that has ended in between.
func (n *Node) Outages() uint64 {
	return n.lookups.view.Load().Outages()
}
