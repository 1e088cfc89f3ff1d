package cluster

// This file reports when this node has last heard from a leader, without the cost of a whole Status, which describes all tables.

import (
	"time"

	"github.com/hashicorp/raft"
)

// A Contact is the part of a Status that says whether the node keeps up with a leader.
type Contact struct {
	Leader    string // name; empty if none is known
	IsLeader  bool
	Staleness time.Duration // since the last contact with a leader, or since the start; 0 on the leader
	Disk      error         // why this node cannot write; nil if it can
}

// Contact returns the current state of the contact with the leader. It is cheap enough for every request.
func (n *Node) Contact() Contact {
	return Contact{
		Leader:    nameOf(n.lookups.reportedLeader()),
		IsLeader:  n.raft.State() == raft.Leader && !n.raft.isStalled(),
		Staleness: min(n.raft.sinceContact(), n.uptime()),
		Disk:      n.disk.Err(),
	}
}

// LastContact returns the time from which max-staleness counts: that of the last contact with a leader, or the present on the leader.
// It is zero if the node has had no contact since it was opened.
func (n *Node) LastContact() time.Time {
	since := n.raft.sinceContact()
	if since > n.uptime() {
		return time.Time{}
	}
	return time.Now().Add(-since)
}
