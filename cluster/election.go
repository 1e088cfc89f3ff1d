package cluster

// This file starts an election as soon as the leader's process has exited. Without it, the voters would wait for the heartbeat
// timeout, which still applies when the leader's host is down or unreachable.
//
// Invariant: this node starts an early election only against a leader that has shown all three signs of an exit:
//
//  1. A connection that this node had to the leader has ended, on either side.
//  2. The leader's port refuses a new connection.
//  3. The leader's own connections to this node have ended too.
//
// A firewall can produce the second sign alone, or the first two. Such a leader must not be deposed: if this node won the election,
// it could not send any entries to that server.
//
// All voters see an exit at the same moment. So that they do not split the vote, they take turns in the order of their ids. Each
// has one turn. If a slow disk or link makes the turns overlap and nobody wins, raft's own timeout starts the next election.
//
// A mistake here can cost an unnecessary election, but no data: raft lets any server start an election at any time.

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/wait"
	"postraft/cluster/peer"
)

const (
	// electionTurn is the time that each voter has to win its election, before the next voter starts one. Most elections take less.
	electionTurn = 400 * time.Millisecond

	// disconnectTimeout is how long the third sign may take to follow the second.
	disconnectTimeout = 400 * time.Millisecond

	// promotionCheckInterval is how often a nonvoter that watches no leader checks whether it has become a voter.
	promotionCheckInterval = time.Second
)

// A watchedLeader is a leader whose process this node watches. The zero value stands for none.
type watchedLeader struct {
	id      string
	address string
	term    uint64
}

// watchLeader keeps a connection to the current leader open, and starts an election when the leader's process has exited. It
// returns when the node ends.
func (r *raftNode) watchLeader(port *peer.Port) {
	var suspect watchedLeader // the leader that has shown the first sign, if any
	for r.ctx.Err() == nil {
		leader, leadership := r.leaderToWatch(suspect)
		if leader.id != suspect.id {
			suspect = watchedLeader{} // A sign counts only against the leader that has shown it.
		}
		if leader.id == "" || leader.id == r.id {
			<-leadership.Done()
			continue
		}
		// Nonvoters start no elections, so in a large cluster they spare the leader their connections.
		if len(r.servers()) >= largeCluster && !r.isVoter(r.id) {
			wait.Sleep(leadership, promotionCheckInterval)
			continue
		}

		// Hold fails if it cannot connect. Otherwise it blocks until the connection ends, which is the first sign. That includes the end of
		// the leadership, at which this node closes the connection itself: the other two signs must still follow.
		err := port.Hold(leadership, leader.address)
		if err == nil {
			suspect = leader
			continue
		}
		showsSecondSign := leader.id == suspect.id && errors.Is(err, syscall.ECONNREFUSED)
		if showsSecondSign {
			suspect = watchedLeader{} // Each ended connection justifies at most one election.
			if r.awaitDisconnect(port, leader.id) {
				r.electSuccessor(leader.id, leader.term)
			}
		}
		r.backOff(r.ctx)
	}
}

// leaderToWatch returns the current leader, and a context that ends when the leader changes.
//
// Raft forgets the leader when a candidate asks for a vote, which can happen before this node has seen the exit. If that candidate
// cannot win, this voter must still take its turn. So a voter that follows nobody continues to watch the suspect.
func (r *raftNode) leaderToWatch(suspect watchedLeader) (watchedLeader, context.Context) {
	// The term is read before the leader. If an election comes in between, the term is too old rather than too new, so
	// electSuccessor sees that a later term has a leader, and does nothing.
	term := r.CurrentTerm()
	id, address, leadership := r.leader()
	if id == "" && r.State() == raft.Follower && r.isVoter(r.id) {
		return suspect, leadership
	}
	return watchedLeader{id: id, address: address, term: term}, leadership
}

// awaitDisconnect reports whether all of the leader's connections to this node end within disconnectTimeout.
func (r *raftNode) awaitDisconnect(port *peer.Port, leader string) bool {
	ctx, cancel := context.WithTimeout(r.ctx, disconnectTimeout)
	defer cancel()
	return port.AwaitDisconnect(ctx, leader)
}

// electSuccessor waits for this voter's turn, and then starts an election, unless none is needed any more. exitedLeader is the
// server id of the leader of exitedTerm.
func (r *raftNode) electSuccessor(exitedLeader string, exitedTerm uint64) {
	successors := slices.DeleteFunc(r.voters(), func(id string) bool { return id == exitedLeader })
	votersAhead := slices.Index(successors, r.id)
	if votersAhead < 0 {
		return // This node is not a voter.
	}
	t := &turn{
		exitedLeader: exitedLeader,
		exitedTerm:   exitedTerm,
		seenTerm:     exitedTerm,
		votersAhead:  votersAhead,
		startAt:      afterTurns(votersAhead),
	}
	for !r.tryTurn(t) {
		r.backOff(r.ctx)
	}
}

// A turn is this voter's place in an early election.
type turn struct {
	exitedLeader string
	exitedTerm   uint64
	seenTerm     uint64 // the term of the latest candidate, or exitedTerm before the first
	votersAhead  int    // the voters before this one that have not been candidates yet
	startAt      time.Time
}

// noteCandidate records that another voter has started an election in this term. Its turn and the remaining ones count from now, so they
// stay apart if it is late.
func (t *turn) noteCandidate(term uint64) {
	t.seenTerm = term
	t.startAt = afterTurns(max(1, t.votersAhead))
	t.votersAhead = max(0, t.votersAhead-1)
}

// tryTurn starts an election if this voter's turn has come. It reports whether the turn is over, because it was taken or is not needed.
//
// An election is for the term after raft's current one, whichever that is by then. If raft heard of another election between the decision
// and the start, this voter would depose its winner. So raft gets no requests from other nodes meanwhile.
func (r *raftNode) tryTurn(t *turn) (isOver bool) {
	if err := r.transport.forwarding.Acquire(r.ctx); err != nil {
		return true
	}
	defer r.transport.forwarding.Release()

	// Raft may still be storing the term of the last request, and shows it only afterwards.
	r.awaitMainLoop(r.ctx)
	if r.ctx.Err() != nil || r.State() != raft.Follower {
		return true // The node ends, or raft's own timeout has started an election.
	}
	term := r.CurrentTerm()
	if term != t.exitedTerm && r.leaderID() != "" {
		return true // A later term has a leader. It may be the previous one, after a quick restart.
	}
	if term != t.seenTerm {
		t.noteCandidate(term)
	}
	if time.Now().Before(t.startAt) {
		return false
	}
	r.logger.Info("the leader's process has exited; starting an election", "leader", nameOf(t.exitedLeader))
	r.startElection()
	return true
}

// afterTurns returns the time at which this many turns end, if the first one begins now.
func afterTurns(turns int) time.Time {
	return time.Now().Add(time.Duration(turns) * electionTurn)
}

// startElection makes this node a candidate at once. It sends its own raft the request that a leader uses to transfer its
// leadership (raft dissertation, section 3.10).
func (r *raftNode) startElection() {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	r.transport.sendToRaft(&raft.TimeoutNowRequest{RPCHeader: header})
}
