package cluster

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

// electionStep is how long each voter waits for the voter before it to win an election, so that votes are not split. An
// election is shorter.
const electionStep = 400 * time.Millisecond

// watchLeader calls an election as soon as the leader's process has ended. Without it, the voters would wait for the
// heartbeat timeout.
//
// It keeps a connection to the leader open. The process has ended if that connection ends, the leader's port refuses a new one,
// and the leader's own connections to this node end too. If the leader's host is down or cut off, no connection is refused, and
// the heartbeat timeout applies.
//
// This is within raft's rules: any server may call an election at any time. The request that starts it is the one that raft
// uses for a leadership transfer (raft dissertation, section 3.10).
func (r *raftNode) watchLeader(port *peer.Port) {
	connected := "" // the leader to which there was a connection; a port that always refused may be behind a firewall
	for r.ctx.Err() == nil {
		term := r.CurrentTerm() // before leader: if the term changes in between, callElection calls no election
		leader, address, leadership := r.leader()
		if leader == "" || leader == r.id {
			<-leadership.Done()
			continue
		}
		if len(r.servers()) >= largeCluster && !r.isVoter(r.id) { // only voters call elections
			wait.Sleep(leadership, time.Second)
			continue
		}
		err := port.Hold(leadership, address)
		if err == nil {
			connected = leader
			continue
		}
		if errors.Is(err, syscall.ECONNREFUSED) && connected == leader {
			connected = ""
			if r.hasDisconnected(port, leader) {
				r.callElection(leader, term)
			}
		}
		r.backOff(r.ctx)
	}
}

// hasDisconnected tells a leader whose process has ended from one behind a firewall that rejects this node's connections. Such a
// leader must not be deposed: if this node won the election, it could not send that server any entries.
func (r *raftNode) hasDisconnected(port *peer.Port, leader string) bool {
	ctx, cancel := context.WithTimeout(r.ctx, electionStep)
	defer cancel()
	return port.AwaitDisconnect(ctx, leader)
}

// callElection starts an election when it is this voter's turn. The voters take turns in the order of their ids. It returns as
// soon as a later term has a leader: that one has to be watched, and may be the former leader after a quick restart.
func (r *raftNode) callElection(leader string, leaderTerm uint64) {
	turn := slices.Index(slices.DeleteFunc(r.voters(), func(id string) bool { return id == leader }), r.id)
	if turn < 0 {
		return // a nonvoter
	}
	term, due := leaderTerm, time.Now().Add(time.Duration(turn)*electionStep)
	for r.ctx.Err() == nil && r.State() == raft.Follower {
		switch now := r.CurrentTerm(); {
		case now != leaderTerm && r.leaderID() != "":
			return
		case time.Now().Before(due):
			r.backOff(r.ctx)
		case now != term: // another voter has called an election: wait for its result
			term, due = now, time.Now().Add(electionStep)
		default:
			r.logger.Info("the leader's process has exited; starting an election", "leader", nameOf(leader))
			r.transport.sendToRaft(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}})
			return
		}
	}
}
