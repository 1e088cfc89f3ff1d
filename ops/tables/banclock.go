package tables

// The leader removes a ban when it expires. Without a leader that does not happen, and an outage must not prolong a ban. So lookups
// ignore an overdue ban by themselves, and this file has the clock that they use.

import (
	"time"

	"postraft/cluster"
	"postraft/dict"
)

// expiryGrace is how long a leader has to remove an expired ban before lookups ignore it. On a healthy cluster, lookups therefore agree
// with the entries and the history of a table.
const expiryGrace = time.Second

// BanClock returns the clock by which this node decides that a ban is overdue; see dict.Query. It follows the time on which the voters
// have last agreed, so that one wrong clock ends no ban early.
func (n Node) BanClock() dict.Clock {
	return banClock{node: n.Node}
}

// A banClock holds only a pointer, so that converting it to a dict.Clock allocates nothing.
type banClock struct {
	node *cluster.Node
}

func (c banClock) Now() time.Time {
	return c.node.Now().Add(-expiryGrace)
}
