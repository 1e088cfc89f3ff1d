package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft sends each follower about 27 messages a second, even if there is nothing to say. It also sends each admission of a member
// to all others, one by one. In a large cluster, this file spares the nonvoters most of that. No election, lease or commit
// depends on their answers. Only raft's VerifyLeader would count them, so nothing may call it.

// largeCluster is the number of members from which nodes spare each other work.
const largeCluster = 10

// count returns the number of members. A new node knows them only from gossip, and a restarted one only from raft.
func (p *peers) count() int { return max(len(p.raft.servers()), len(p.members.Alive())) }

// admissionPause is how long the entries for a nonvoter gather after a change of membership.
const admissionPause = 500 * time.Millisecond

// A stream is one of the two goroutines in which raft sends to a follower.
type stream struct {
	to        raft.ServerID
	heartbeat bool
}

// An exchange is the latest message on a stream that the follower has accepted.
type exchange struct {
	term, last, commit uint64
	at                 time.Time
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	size := truncateEntries(m)
	if len(t.raft.servers()) < largeCluster {
		return t.sendEntries(id, target, m, resp)
	}
	if size >= bulkBytes {
		defer t.takeTurn()()
	}
	if s, ok := t.raft.server(string(id)); !ok || s.Suffrage == raft.Voter {
		return t.sendEntries(id, target, m, resp)
	}
	on, repeatAfter := stream{id, isHeartbeat(m)}, t.raft.cfg.HeartbeatTimeout
	if on.heartbeat {
		repeatAfter /= 4
	}
	stored, _ := t.exchanges.Load(on)
	before, _ := stored.(exchange)
	now := exchange{m.Term, m.PrevLogEntry, m.LeaderCommitIndex, before.at}
	if len(m.Entries) == 0 && now == before && time.Since(before.at) < repeatAfter { // make up the same answer again
		*resp = raft.AppendEntriesResponse{Term: m.Term, LastLog: m.PrevLogEntry, Success: true}
		return nil
	}
	now.at = time.Now()
	if err := t.sendEntries(id, target, m, resp); err != nil || !resp.Success {
		return err
	}
	t.exchanges.Store(on, now)
	if len(m.Entries) > 0 && !slices.ContainsFunc(m.Entries, func(e *raft.Log) bool { return e.Type != raft.LogConfiguration }) {
		sleep(t.raft.ctx, admissionPause)
	}
	return nil
}

// The entries of an import go to a few followers at a time. Sent to all at once, they would fill the leader's uplink, and delay
// its heartbeats until it loses the leadership. Voters wait for their turn too: else the others would fall behind, and defer mail.
// An uplink of less than 32 Mbit/s is filled even so.
const (
	bulkBytes = 32 << 10 // of the entries in such a message
	bulkTurns = 8
	maxTurn   = 500 * time.Millisecond // so long a slow or silent host keeps the others waiting
)

// takeTurn waits until a large message may be sent.
func (t *transport) takeTurn() (end func()) {
	t.turns <- struct{}{}
	end = sync.OnceFunc(func() { <-t.turns })
	time.AfterFunc(maxTurn, end)
	return end
}

// forgetServers is called when a server was removed. Raft would keep its idle connections to that server for ever.
func (t *transport) forgetServers() {
	t.CloseStreams()
	t.exchanges.Clear()
}
