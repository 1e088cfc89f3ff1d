// Package conflict decides whether a node must stop because of another agent.
//
// Once a second, a node asks other agents for their claims, and compares each claim with its own. A node only ever stops itself:
// the other agent applies the same rules to its own node. All functions are pure.
//
// An agent is the process that runs a node. A server is a node in raft's configuration, and a newcomer is a node that is in none.
// A server id is NAME/RANDOM. The operator chooses the name. The random part is made once for each data directory.
package conflict

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster/trust"
)

// These are the conflicts for which a node stops.
var (
	// ErrRemoved says that the node was removed while it was down. It must never use its data again.
	ErrRemoved = errors.New("this node was removed from its cluster")

	// ErrAdmissionLost says that a leader began to add the node, and that the next leader knows nothing of that. The node can
	// discard its data and join again.
	ErrAdmissionLost = errors.New("the leader failed before it had finished adding this node")

	// ErrCopiedData says that two agents have the same server id. Together they could vote twice in one election.
	ErrCopiedData = errors.New("has the same node ID, so one of the two data directories is a copy")

	// ErrSameName says that two agents with different data directories have the same name. Commands could not tell them apart.
	ErrSameName = errors.New("node names must be unique, and default to the short host name: " +
		"set another name for this node in postraft.cf or with --name, such as the full host name, and restart it")
)

// A Claim is what an agent says about its place in a cluster.
type Claim struct {
	ID        string    // server id
	Cluster   string    // id of its cluster; empty if it knows none
	Address   string    // only for messages
	Started   time.Time // by the agent's wall clock
	Uptime    time.Duration
	IsServer  bool     // the agent has a raft configuration, so it is not a newcomer
	HasLeader bool     // the agent follows a leader, or is the leader
	IsLeader  bool     // the agent is the leader of its cluster
	Servers   []string // the ids in its raft configuration; known only for this node and for leaders
}

func (c Claim) lists(id string) bool {
	return slices.Contains(c.Servers, id)
}

func (c Claim) name() string {
	return trust.NameOf(c.ID)
}

// An OwnClaim is the claim of this node, with what the node knows only about itself.
type OwnClaim struct {
	Claim
	Leaving    bool // an operator has told the node to leave, so the node expects its removal
	NeverReady bool // the node has never caught up with its cluster
}

// Check returns why this node must stop because of another live agent, or nil if the node may continue.
func (own OwnClaim) Check(other Claim) error {
	switch {
	case other.ID == own.ID:
		if own.losesIDTo(other) {
			return fmt.Errorf("the agent at %s %w; stop the agent that has the copy before you start the original again",
				other.Address, ErrCopiedData)
		}
	case own.IsUnlistedBy(other) && own.Leaving:
		return nil
	case own.IsUnlistedBy(other) && own.NeverReady:
		return ErrAdmissionLost
	case own.IsUnlistedBy(other):
		return fmt.Errorf("%w, according to the leader %s", ErrRemoved, other.name())
	case other.name() == own.name() && own.losesNameTo(other):
		return fmt.Errorf("the agent at %s is also named %s (ID %s); %w", other.Address, other.name(), other.ID, ErrSameName)
	}
	return nil
}

// IsUnlistedBy reports whether other leads this node's cluster and no longer lists this node as a server. This node believes only
// a leader that it knows as a server, or that has the same cluster id. While this node is in contact with a leader, it believes
// no such claim: the claim may come from a deposed leader.
func (own OwnClaim) IsUnlistedBy(other Claim) bool {
	sameCluster := own.lists(other.ID) || (own.IsServer && own.Cluster != "" && own.Cluster == other.Cluster)
	return other.IsLeader && sameCluster && !other.lists(own.ID) && !own.HasLeader
}

// losesIDTo reports whether the cluster relies on another agent with the same server id, and not on this node.
func (own OwnClaim) losesIDTo(other Claim) bool {
	if own.HasLeader != other.HasLeader {
		return other.HasLeader
	}
	return own.Uptime <= other.Uptime // The younger process loses.
}

// losesNameTo reports whether another agent of the same name has the better right to that name.
func (own OwnClaim) losesNameTo(other Claim) bool {
	switch {
	case own.IsServer != other.IsServer: // A server wins against a newcomer.
		return other.IsServer
	case own.IsServer: // Of two servers, this node loses only if its own configuration has the other server in its place.
		return own.lists(other.ID) && !own.lists(own.ID)
	}
	return own.isYoungerThan(other) // Of two newcomers, the younger process loses.
}

// isYoungerThan orders two agents so that both come to the same result. Uptimes cannot do that if the agents started together,
// because the other agent's uptime is out of date when it arrives.
func (c Claim) isYoungerThan(other Claim) bool {
	if c.Started.Equal(other.Started) {
		return c.ID > other.ID
	}
	return c.Started.After(other.Started)
}
