package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"postraft/dict/base/wait"
)

// This file paces the messages of a leader in a large cluster. Raft sends each follower about 27 messages a second, even if there
// is nothing to say. It also sends each admission of a member to all others, one by one.

// largeCluster is the number of members from which nodes spare each other work.
const largeCluster = 10

// count returns the number of members. A new node knows them only from gossip, and a restarted one only from raft.
func (p *peers) count() int { return max(len(p.raft.servers()), len(p.members.Alive())) }

// The entries of an import go to a few followers at a time. Sent to all at once, they would fill the leader's uplink, and delay
// its heartbeats until it loses the leadership. Voters wait for their turn too: else the others would fall behind, and defer mail.
// An uplink of less than 32 Mbit/s is filled even so.
const (
	bulkBytes = 32 << 10 // of the entries in such a message
	bulkTurns = 8
	maxTurn   = 500 * time.Millisecond // so long a slow or silent host keeps the others waiting
)

// admissionPause is how long the entries for a nonvoter gather after a change of membership.
const admissionPause = 500 * time.Millisecond

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, m *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	bulk, large := truncateEntries(m) >= bulkBytes, len(t.raft.servers()) >= largeCluster
	if large && bulk {
		t.turns <- struct{}{}
		endTurn := sync.OnceFunc(func() { <-t.turns })
		time.AfterFunc(maxTurn, endTurn)
		defer endTurn()
	}
	sent := time.Now()
	err := t.sendEntries(id, target, m, resp)
	if large && !bulk && err == nil && resp.Success && !t.raft.isVoter(string(id)) {
		t.pauseAfter(m, sent)
	}
	if !isHeartbeat(m) {
		t.waitForChange(id)
	}
	return err
}

// pauseAfter holds back a nonvoter's answer to m, and with it raft's next message. No election, lease or commit depends on that
// answer. Raft sends heartbeats and entries from different goroutines, so a pause of one kind does not delay the other.
func (t *transport) pauseAfter(m *raft.AppendEntriesRequest, sent time.Time) {
	last, added := t.raft.disk.Log.Added()
	isCommand := func(e *raft.Log) bool { return e.Type != raft.LogConfiguration }
	switch {
	case isHeartbeat(m):
		wait.Sleep(t.raft.ctx, t.raft.cfg.HeartbeatTimeout/4-time.Since(sent))
	case len(m.Entries) > 0 && !slices.ContainsFunc(m.Entries, isCommand):
		wait.Sleep(t.raft.ctx, admissionPause)
	case m.LeaderCommitIndex == last: // the nonvoter has all entries, and knows that they are committed
		select {
		case <-added:
		case <-time.After(t.raft.cfg.HeartbeatTimeout):
		case <-t.raft.ctx.Done():
		}
	}
}
