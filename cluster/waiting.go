package cluster

// This file explains why a new node has no cluster yet.
//
// A node gets a cluster in one of two ways: the leader of an existing cluster adds it, or N nodes that were all started with
// --bootstrap-expect N find each other and form one. Gossip tells each node which of the others have a cluster, and which N they expect.
// That is usually enough to name the missing step. Only a leader can tell that a second cluster keeps it from adding the node.
//
// A node cannot know whether a cluster exists that it has not reached. The advice to form one is therefore always conditional: following it
// beside an existing cluster would create a second, empty one.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/cluster/gossip"
	"postraft/cluster/nodestatus"
)

const (
	checkJoinAdvice = "check that the members in join are reachable, and have a leader and the same secret"
	joinAdvice      = "to enter an existing cluster, give the address of one of its members: postraft join HOST"
	bootstrapAdvice = "only if there is no cluster yet, form one: restart one agent with --bootstrap-expect 1, " +
		"or set up the first host with postraft init"
)

// describeWaiting says what this node is waiting for. It returns the zero value if the node has a cluster.
func (n *Node) describeWaiting() nodestatus.Condition {
	if n.raft.formed() {
		return nodestatus.Condition{}
	}
	alive := n.members.Alive()
	var inCluster []string
	for id, member := range alive {
		if member.Formed {
			inCluster = append(inCluster, nameOf(id))
		}
	}
	slices.Sort(inCluster)
	founders := foundersByExpectedSize(alive)
	twoClusters := n.report.Load().TwoClusters

	switch {
	case twoClusters.Text != "":
		return twoClusters
	case len(inCluster) > 0:
		return nodestatus.Condition{
			Text: fmt.Sprintf("it has found the cluster of %s, whose leader has not added it", inCluster[0]),
			Advice: fmt.Sprintf("if that lasts, check that the members can reach %s, and that %s has a leader; run there: postraft status",
				n.port.Address(), inCluster[0]),
		}
	case n.bootstrap.sawCluster.Load():
		return nodestatus.Condition{Text: "it has lost contact with the cluster that it had found", Advice: checkJoinAdvice}
	case len(founders) > 0:
		return describeBootstrap(founders)
	case len(alive) > 1:
		return nodestatus.Condition{
			Text:   fmt.Sprintf("%d agents have found each other, but none has a cluster, and no voter has --bootstrap-expect", len(alive)),
			Advice: joinAdvice + "; " + bootstrapAdvice,
		}
	case len(n.cfg.Join) > 0:
		return nodestatus.Condition{
			Text:   "it has found no other agent at " + strings.Join(n.cfg.Join, ", "),
			Advice: checkJoinAdvice + "; " + bootstrapAdvice,
		}
	default:
		return nodestatus.Condition{
			Text:   "it knows no other agent, and may not form a cluster alone",
			Advice: joinAdvice + "; " + bootstrapAdvice,
		}
	}
}

// describeBootstrap says why some agents that want to form a cluster have not done so. founders must not be empty.
func describeBootstrap(founders map[int][]string) nodestatus.Condition {
	sizes := slices.Sorted(maps.Keys(founders))
	if len(sizes) > 1 {
		var settings []string
		for _, size := range sizes {
			settings = append(settings, fmt.Sprintf("%d on %s", size, strings.Join(founders[size], " and ")))
		}
		return nodestatus.Condition{
			Text:   "the agents disagree on --bootstrap-expect, which is " + strings.Join(settings, ", but "),
			Advice: "restart them with the same number",
		}
	}

	size := sizes[0]
	names := founders[size]
	found := fmt.Sprintf("it needs %d agents with --bootstrap-expect %[1]d, and has found %s", size, strings.Join(names, ", "))
	if len(names) < size {
		return nodestatus.Condition{
			Text: found,
			Advice: "start the others with that flag and with --join; " +
				"if they are running, check that the members in join are reachable and have the same secret",
		}
	}
	return nodestatus.Condition{
		Text:   found,
		Advice: "if the cluster does not form within seconds, check that they can reach each other at the addresses in: postraft members",
	}
}

// foundersByExpectedSize returns the sorted names of the members that may form a cluster, by their value of --bootstrap-expect.
func foundersByExpectedSize(members map[string]gossip.Member) map[int][]string {
	founders := map[int][]string{}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		member := members[id]
		if member.Expect > 0 && !member.Nonvoter {
			founders[member.Expect] = append(founders[member.Expect], nameOf(id))
		}
	}
	return founders
}
