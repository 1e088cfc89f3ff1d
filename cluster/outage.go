package cluster

import "time"

// An Outage is a period in which the changes of the cluster do not reach a node, so that all its tables may be stale.
type Outage struct {
	Reason string    // a clause, such as "this node has no contact with a leader"
	Since  time.Time // when the tables were last known to be current, or else when the node was opened
}

// Outage returns the outage in which this node is, if any. An ordinary election is none. Without an outage, the call costs one reading
// of the clock.
func (n *Node) Outage() (Outage, bool) {
	view := n.lookups.view.Load()
	if !view.IsStale(n.uptime()) && n.CheckComplete() == nil {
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
