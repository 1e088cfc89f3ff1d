package cluster

import "time"

// LastContact returns the time from which max-staleness counts: that of the last contact with a leader, or the present on the leader.
// It is zero if the node has had no contact since it was opened.
func (n *Node) LastContact() time.Time {
	since := n.raft.sinceContact()
	if since > n.uptime() {
		return time.Time{}
	}
	return time.Now().Add(-since)
}
