package cluster

// This file decides whether a node must stop because of another agent.
//
// Once a second, a node asks other agents for their claims, and compares each claim with its own. A node only ever stops itself:
// the other agent applies the same rules to its own node. All functions are pure.
//
// An agent is the process that runs a node. A server is a node in raft's configuration, and a newcomer is a node that is in none.
// A server id is NAME/RANDOM. The operator chooses the name. The random part is made once for each data directory.

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// These are the conflicts for which a node stops.
var (
	// errRemoved says that the node was removed while it was down. It must never use its data again.
	errRemoved = errors.New("this node was removed from its cluster")

	// errAdmissionLost says that a leader began to add the node, and that the next leader knows nothing of that. The node can
	// discard its data and join again.
	errAdmissionLost = errors.New("the leader failed before it had finished adding this node")

	// ErrCopiedData says that two agents have the same server id, as after a host was cloned. Together they could vote twice in one
	// election.
	ErrCopiedData = errors.New("has the same node ID, so one of the two data directories is a copy")

	// errSameName says that two agents with different data directories have the same name. Commands could not tell them apart.
	errSameName = errors.New("node names must be unique, and default to the short host name: " +
		"set another name for this node in postraft.cf or with --name, such as the full host name, and restart it")
)

// A claim is what an agent says about its place in a cluster.
type claim struct {
	id        string    // server id
	cluster   string    // id of its cluster; empty if it knows none
	address   string    // only for messages
	started   time.Time // by the agent's wall clock
	uptime    time.Duration
	isServer  bool     // the agent has a raft configuration, so it is not a newcomer
	hasLeader bool     // the agent follows a leader, or is the leader
	isLeader  bool     // the agent is the leader of its cluster
	servers   []string // the ids in its raft configuration; known only for this node and for leaders
}

func (c claim) lists(id string) bool {
	return slices.Contains(c.servers, id)
}

func (c claim) name() string {
	return nameOf(c.id)
}

// An ownClaim is the claim of this node, with what the node knows only about itself.
type ownClaim struct {
	claim
	leaving    bool // an operator has told the node to leave, so the node expects its removal
	neverReady bool // the node has never caught up with its cluster
}

// check returns why this node must stop because of another live agent, or nil if the node may continue.
func (own ownClaim) check(other claim) error {
	switch {
	case other.id == own.id:
		if own.losesIDTo(other) {
			return fmt.Errorf("the agent at %s %w; stop the agent that has the copy before you start the original again",
				other.address, ErrCopiedData)
		}
	case own.isUnlistedBy(other) && own.leaving:
		return nil
	case own.isUnlistedBy(other) && own.neverReady:
		return errAdmissionLost
	case own.isUnlistedBy(other):
		return fmt.Errorf("%w, according to the leader %s", errRemoved, other.name())
	case other.name() == own.name() && own.losesNameTo(other):
		return fmt.Errorf("the agent at %s is also named %s (ID %s); %w", other.address, other.name(), other.id, errSameName)
	}
	return nil
}

// isUnlistedBy reports whether other leads this node's cluster and no longer lists this node as a server. This node believes only
// a leader that it knows as a server, or that has the same cluster id. While this node is in contact with a leader, it believes
// no such claim: the claim may come from a deposed leader.
func (own ownClaim) isUnlistedBy(other claim) bool {
	sameCluster := own.lists(other.id) || (own.isServer && own.cluster != "" && own.cluster == other.cluster)
	return other.isLeader && sameCluster && !other.lists(own.id) && !own.hasLeader
}

// losesIDTo reports whether the cluster relies on another agent with the same server id, and not on this node.
func (own ownClaim) losesIDTo(other claim) bool {
	if own.hasLeader != other.hasLeader {
		return other.hasLeader
	}
	return own.uptime <= other.uptime // The younger process loses.
}

// losesNameTo reports whether another agent of the same name has the better right to that name.
func (own ownClaim) losesNameTo(other claim) bool {
	switch {
	case own.isServer != other.isServer: // A server wins against a newcomer.
		return other.isServer
	case own.isServer: // Of two servers, this node loses only if its own configuration has the other server in its place.
		return own.lists(other.id) && !own.lists(own.id)
	}
	return own.isYoungerThan(other) // Of two newcomers, the younger process loses.
}

// isYoungerThan orders two agents so that both come to the same result. Uptimes cannot do that if the agents started together,
// because the other agent's uptime is out of date when it arrives.
func (c claim) isYoungerThan(other claim) bool {
	if c.started.Equal(other.started) {
		return c.id > other.id
	}
	return c.started.After(other.started)
}
