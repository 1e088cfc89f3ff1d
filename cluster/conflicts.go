package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file decides whether a node may keep running. Once a second, the node asks other agents for their claims, and compares
// each claim with its own. A node only ever stops itself: the other agent applies the same rules to its own node. All functions
// here are pure.
//
// An agent is the process that runs a node. A server is a node in raft's configuration, and a newcomer is a node that is in none.
// A server id is NAME/RANDOM. The operator chooses the name. The random part is made once for each data directory.

// The conflicts for which a node stops.
var (
	// The node was removed while it was down. It never uses its data again. With Config.Rejoin, it joins as a new server.
	errRemoved = errors.New("this node was removed from its cluster")

	// A leader began to add the node, and the next leader knows nothing of that. The node discards its data and joins again.
	errAdmissionLost = errors.New("the leader failed before it had finished adding this node")

	// Two agents have the same server id. Together they could vote twice in one election.
	errCopiedData = errors.New("has the same node ID, so one of the two data directories is a copy")

	// Two agents with different data directories have the same name. Commands could not tell them apart.
	errSameName = errors.New("node names must be unique, and default to the short host name: " +
		"set another name for this node in postraft.cf or with --name, such as the full host name, and restart it")
)

// A claim is what an agent says about its place in a cluster.
type claim struct {
	id      string    // server id
	cluster string    // id of its cluster; empty if it knows none
	address string    // only for messages
	started time.Time // by the agent's wall clock; zero for version 1.1 and earlier
	uptime  time.Duration
	formed  bool     // the agent has a raft configuration: it is a server, not a newcomer
	led     bool     // the agent follows a leader, or leads
	leads   bool     // the agent is the leader of its cluster
	servers []string // the ids in its raft configuration; known only for this node and for leaders
}

func (c claim) lists(id string) bool { return slices.Contains(c.servers, id) }

// An ownClaim is the claim of this node, with what the node knows only about itself.
type ownClaim struct {
	claim
	leaving    bool // an operator has told the node to leave, so the node expects its removal
	neverReady bool // the node has never caught up with its cluster
}

// conflictWith returns why this node must stop because of another live agent, or nil if the node may continue.
func (own ownClaim) conflictWith(other claim) error {
	switch {
	case other.id == own.id:
		if own.losesIDTo(other) {
			return fmt.Errorf("the agent at %s %w; stop the agent that has the copy before you start the original again; "+
				"give the copy another --name, and start it once with: postraft agent --reset", other.address, errCopiedData)
		}
	case own.isDisownedBy(other) && own.leaving:
		return nil
	case own.isDisownedBy(other) && own.neverReady:
		return errAdmissionLost
	case own.isDisownedBy(other):
		return fmt.Errorf("%w, according to the leader %s; to rejoin, start it once with: postraft agent --reset",
			errRemoved, nameOf(other.id))
	case nameOf(other.id) == nameOf(own.id) && own.losesNameTo(other):
		return fmt.Errorf("the agent at %s is also named %s (ID %s); %w", other.address, nameOf(other.id), other.id, errSameName)
	}
	return nil
}

// isDisownedBy reports whether other leads this node's cluster and no longer counts this node as a server. This node believes only
// a leader that it knows as a server, or that has the same cluster id. While this node is in contact with a leader, it believes
// no such claim: the claim may come from a deposed leader.
func (own ownClaim) isDisownedBy(other claim) bool {
	sameCluster := own.lists(other.id) || (own.formed && own.cluster != "" && own.cluster == other.cluster)
	return other.leads && sameCluster && !other.lists(own.id) && !own.led
}

// losesIDTo reports whether the cluster relies on another agent with the same server id, and not on this node.
func (own ownClaim) losesIDTo(other claim) bool {
	if own.led != other.led {
		return other.led
	}
	return own.uptime <= other.uptime // the younger process loses
}

// losesNameTo reports whether another agent of the same name has the better right to that name.
func (own ownClaim) losesNameTo(other claim) bool {
	switch {
	case own.formed != other.formed: // a server wins against a newcomer
		return other.formed
	case own.formed: // of two servers, this node loses only if its own configuration has the other server in its place
		return own.lists(other.id) && !own.lists(own.id)
	}
	return own.isYoungerThan(other) // of two newcomers, the younger process loses
}

// isYoungerThan orders two agents so that both come to the same result. Uptimes cannot do that if the agents started together,
// because the other agent's uptime is out of date when it arrives.
func (c claim) isYoungerThan(other claim) bool {
	switch {
	case other.started.IsZero():
		return c.uptime <= other.uptime
	case c.started.Equal(other.started):
		return c.id > other.id
	}
	return c.started.After(other.started)
}
