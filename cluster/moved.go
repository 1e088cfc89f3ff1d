package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/internal/freshness"
	"postraft/dict/base/wait"
)

// A server that starts sends the others its address, because it may have moved. Memberlist refuses a new address until it has
// given up the old one. Until then the server would have no contact with a leader, and would answer from old tables.
//
// The answers also say whether there is a leader. If so, the server defers lookups until that leader has reached it.

// An addressAnswer is the answer to askAddress.
type addressAnswer struct {
	Other string `json:"other,omitempty"` // another address that the answering node has for the asking one
	Led   bool   `json:"led,omitempty"`   // the answering node follows a leader, or leads
}

// sendAddress sends this node's address to the other servers once a second. It returns when this node has a leader, and no server
// has reported another address for gossip.OverrideFor.
func (n *Node) sendAddress() {
	defer n.lookups.expectsLeader.Store(false)
	var otherAt time.Time // when another address of this node was last found; zero if never
	if string(n.raft.server(n.id).Address) != n.port.Address() {
		otherAt = time.Now()
	} else {
		// Usually the leader connects first, which spares the others a handshake. After this wait, there is still time to ask.
		soon, cancel := context.WithDeadline(n.ctx, n.openedAt.Add(freshness.LeaderWait-3*askTimeout))
		n.raft.waitForLeader(soon)
		cancel()
	}
	for ; n.ctx.Err() == nil && n.raft.isServer(n.id); wait.Sleep(n.ctx, time.Second) {
		ids := n.peers.memberIDs() // Servers may have joined while this node was down.
		if leader := n.raft.leaderID(); leader != "" && otherAt.IsZero() {
			ids = []string{leader} // its gossip may have an address from before the previous start
		} else if len(ids) >= largeCluster {
			ids = n.raft.voters()
		}
		others := n.peers.askAddress(n.ctx, ids)
		n.lookups.expectsLeader.Store(others.Led && n.raft.leaderID() == "")
		if others.Other != "" && n.ctx.Err() == nil {
			otherAt = time.Now()
			n.survey.setCloneAddress(n.id, others.Other) // if an agent answers there, one of the two stops
			n.members.Announce()
		}
		if n.raft.leaderID() != "" && time.Since(otherAt) > gossip.OverrideFor {
			return
		}
	}
}

// askAddress sends this node's address to these servers, and merges their answers.
func (p *peers) askAddress(ctx context.Context, ids []string) (merged addressAnswer) {
	for _, a := range askAll[addressAnswer](ctx, p, ids, askAddress, []byte(p.port.Address())) {
		merged.Other = cmp.Or(merged.Other, a.value.Other)
		merged.Led = merged.Led || a.value.Led
	}
	return merged
}

// serveAddress answers askAddress. It takes the address, unless an agent with the same id answers at the address used so far.
// So a copy of a data directory can take the place of an original that does not answer for a second, until one of the two stops.
func (p *peers) serveAddress(ctx context.Context, from, address string) ([]byte, error) {
	a := addressAnswer{Led: p.raft.leaderID() != "" && p.raft.disk.Err() == nil}
	switch known, _ := p.members.Member(from); {
	case from == p.id || known.Address == "":
	case known.Address != address && p.ask(ctx, from, known.Address, askStatus, nil, nil) == nil:
		a.Other = known.Address
	default:
		a.Other = p.members.OverrideAddress(from, address)
	}
	return json.Marshal(a)
}
