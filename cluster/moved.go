package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/cluster/gossip"
)

// A server that starts at another address tells the others itself. Memberlist refuses the new address until it has given up the
// old one. Until then the server would hear no leader, and would answer from old tables.

// tellAddress tells the other servers this node's address. Every server does so after its start: it may have moved one start
// earlier. tellAddress returns when this node has a leader, and no gossip of the others has had an old address for a while.
func (n *Node) tellAddress() {
	defer n.lookups.expectsLeader.Store(false)
	address := n.port.Address()
	var outdatedAt time.Time // when an old address of this node was last found; zero if never
	if string(n.raft.server(n.id).Address) != address {
		outdatedAt = time.Now()
	}
	for ; n.ctx.Err() == nil && n.raft.isServer(n.id); sleep(n.ctx, time.Second) {
		ids := n.raft.serverIDs()
		if len(ids) >= largeCluster { // only a voter can come to lead
			ids = n.raft.voters()
		}
		answers := slices.Collect(maps.Values(askAll[bool](n.ctx, n.peers, ids, askAddress, []byte(address))))
		if slices.ContainsFunc(answers, func(a answer[bool]) bool { return a.value }) {
			outdatedAt = time.Now()
			n.members.Announce()
		}
		led := n.raft.leaderID() != ""
		n.lookups.expectsLeader.Store(!led && !outdatedAt.IsZero() && n.peers.knowLeader(n.ctx, ids))
		if led && time.Since(outdatedAt) > gossip.ToldFor {
			return
		}
	}
}

// knowLeader reports whether one of these servers knows a leader.
func (p *peers) knowLeader(ctx context.Context, ids []string) bool {
	for _, a := range askAll[peerStatus](ctx, p, ids, askStatus, nil) {
		if a.value.Led {
			return true
		}
	}
	return false
}

// serveAddress answers askAddress. It takes the address that a server tells, unless an agent with the same id answers at the old one.
func (p *peers) serveAddress(ctx context.Context, from, address string) ([]byte, error) {
	if old := p.address(from); old != address && p.ask(ctx, from, old, askStatus, nil, nil) == nil {
		return nil, fmt.Errorf("%w: the agent at %s %w", ErrRefused, old, errCopiedData)
	}
	return json.Marshal(p.members.SetAddress(from, address))
}
