package cluster

// This file notices that the leader's process has exited, so that election.go can replace it at once. When the leader's host is down or
// unreachable, the voters still wait for raft's heartbeat timeout.
//
// Invariant: a leader counts as exited only after all of the following, in this order:
//
//  1. A connection that this node had to the leader has ended (awaitRefusal).
//  2. The leader's port has refused a new connection (awaitRefusal).
//  3. The leader's own connections to this node have ended too (awaitDisconnect).
//
// A firewall can cause the first two. Such a leader must not be deposed: if this node won the election, it could not send any entries to
// that server.

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/peer"
	"postraft/dict/base/wait"
)

const (
	// disconnectTimeout is how long the connections of an exited process may outlast its listening socket.
	disconnectTimeout = 400 * time.Millisecond

	// promotionCheckInterval is how often a node that watches no leader checks whether it has become a voter.
	promotionCheckInterval = time.Second
)

// A watchedLeader is a leader whose process this node watches. The zero value stands for none.
type watchedLeader struct {
	id      string
	address string
	term    uint64
}

// watchLeader starts an election whenever the leader's process has exited. It returns when the node ends.
func (r *raftNode) watchLeader(port *peer.Port) {
	for {
		leader, err := r.awaitRefusal(port)
		if err != nil {
			return
		}
		if r.awaitDisconnect(port, leader.id) {
			r.electSuccessor(leader)
		}
		r.backOff(r.ctx)
	}
}

// awaitRefusal keeps a connection to the current leader open, until a leader that it was connected to refuses a new connection. It returns
// that leader, and fails only when the node ends.
func (r *raftNode) awaitRefusal(port *peer.Port) (watchedLeader, error) {
	var suspect watchedLeader // set once a connection to the current leader has ended
	for r.ctx.Err() == nil {
		leader, leadershipCtx := r.leaderToWatch(suspect)
		if leader.id != suspect.id {
			suspect = watchedLeader{}
		}
		if !r.needsToWatch(leader) {
			wait.Sleep(leadershipCtx, promotionCheckInterval)
			continue
		}

		// Hold fails if it cannot connect. Otherwise it blocks until the connection or the leadership ends.
		err := port.Hold(leadershipCtx, leader.address)
		switch {
		case err == nil:
			suspect = leader
		case leader.id == suspect.id && errors.Is(err, syscall.ECONNREFUSED):
			return leader, nil
		default:
			r.backOff(r.ctx)
		}
	}
	return watchedLeader{}, r.ctx.Err()
}

// needsToWatch reports whether this node should be connected to a leader.
func (r *raftNode) needsToWatch(leader watchedLeader) bool {
	if leader.id == "" || leader.id == r.id {
		return false
	}
	// Nonvoters start no elections, so in a large cluster they spare the leader their connections.
	return r.isVoter(r.id) || len(r.servers()) < largeCluster
}

// leaderToWatch returns the current leader, and a context that ends when the leader changes.
//
// Raft forgets the leader when a candidate asks for a vote, which can happen before this node has seen the exit. If that candidate
// cannot win, this voter must still take its turn. So a voter that follows nobody continues to watch the suspect.
func (r *raftNode) leaderToWatch(suspect watchedLeader) (watchedLeader, context.Context) {
	// The term is read before the leader. If an election comes in between, the term is too old rather than too new, so
	// electSuccessor sees that a later term has a leader, and does nothing.
	term := r.CurrentTerm()
	id, address, leadershipCtx := r.leader()
	if id == "" && r.State() == raft.Follower && r.isVoter(r.id) {
		return suspect, leadershipCtx
	}
	return watchedLeader{id: id, address: address, term: term}, leadershipCtx
}

// awaitDisconnect reports whether all of the leader's connections to this node end within disconnectTimeout.
func (r *raftNode) awaitDisconnect(port *peer.Port, leader string) bool {
	ctx, cancel := context.WithTimeout(r.ctx, disconnectTimeout)
	defer cancel()
	return port.AwaitDisconnect(ctx, leader)
}
