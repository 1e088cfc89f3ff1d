package cluster

// This file starts an election after the leader's process has exited; see leaderwatch.go.
//
// Invariant: for each exit, a voter starts at most one election, and none once it knows a successor.
//
// All voters see an exit at the same moment. So that they do not split the vote, they take turns in the order of their ids: of the voters
// a, b and c, a starts at once, b one electionTurn after a has started, and c one after b. A voter that does not start loses its turn. If a
// slow disk or link makes the turns overlap and nobody wins, raft's own timeout starts the next election.
//
// A mistake here can cost an unnecessary election, but no data: raft lets any server start an election at any time.

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// electionTurn is the time that each voter has to win its election, before the next voter starts one. Most elections take less.
const electionTurn = 400 * time.Millisecond

// electSuccessor waits for this voter's turn, and then starts an election, unless none is needed any more.
func (r *raftNode) electSuccessor(exited watchedLeader) {
	successors := slices.DeleteFunc(r.voters(), func(id string) bool { return id == exited.id })
	votersAhead := slices.Index(successors, r.id)
	if votersAhead < 0 {
		return // This node is not a voter.
	}
	t := &turn{
		exited:      exited,
		seenTerm:    exited.term,
		votersAhead: votersAhead,
		startAt:     afterTurns(votersAhead),
	}
	for !r.tryTurn(t) {
		r.backOff(r.ctx)
	}
}

// A turn is this voter's place in an early election.
type turn struct {
	exited      watchedLeader
	seenTerm    uint64 // the term of the latest candidate, or of the exited leader before the first
	votersAhead int    // the voters before this one that have not been candidates yet
	startAt     time.Time
}

// noteCandidate records that another voter has started an election in this term. The turns ahead of this voter count from now, so they
// stay apart if that voter was late. A candidate gets a full turn even if it was not ahead.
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
	if err := r.transport.incomingLock.Acquire(r.ctx); err != nil {
		return true
	}
	defer r.transport.incomingLock.Release()

	// Raft may still be storing the term of the last request, and shows it only afterwards.
	r.awaitMainLoop(r.ctx)
	if r.ctx.Err() != nil || r.State() != raft.Follower {
		return true // The node ends, or raft's own timeout has started an election.
	}
	term := r.CurrentTerm()
	if term != t.exited.term && r.leaderID() != "" {
		return true // A later term has a leader. It may be the previous one, after a quick restart.
	}
	if term != t.seenTerm {
		t.noteCandidate(term)
	}
	if time.Now().Before(t.startAt) {
		return false
	}
	r.logger.Info("the leader's process has exited; starting an election", "leader", nameOf(t.exited.id))
	r.startElection()
	return true
}

// afterTurns returns the time at which this many turns end, if the first one begins now.
func afterTurns(turns int) time.Time {
	return time.Now().Add(time.Duration(turns) * electionTurn)
}

// startElection makes this node a candidate at once. It sends its own raft the request that a leader uses to transfer its
// leadership (raft dissertation, section 3.10), and returns when raft has received it.
func (r *raftNode) startElection() {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	r.transport.sendToRaft(&raft.TimeoutNowRequest{RPCHeader: header})
}
