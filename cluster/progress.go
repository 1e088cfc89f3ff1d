package cluster

import (
	"encoding/json"
	"time"

	"postraft/cluster/internal/freshness"
)

// This file lets a node find out that it is behind although no leader reaches it, as behind a firewall or on a link that drops
// large packets. Other nodes tell it their progress: in answers to status requests, in the leader's notices, and in gossip
// messages, which are small enough to pass such a link. The view then decides what that means for lookups (package freshness).
//
// Progress can only make a node defer lookups. So it does no harm that gossip messages are not authenticated per node.

// progressQueryEvery is how often a node whose tables are not current asks others for their progress.
const progressQueryEvery = time.Second

// A progressMessage is a gossip message: a query if ReplyTo is set, and otherwise the answer to one.
type progressMessage struct {
	ReplyTo  string             `json:"reply_to,omitempty"` // gossip address
	Progress freshness.Progress `json:"progress,omitzero"`
}

// progress returns the progress of this node. It is empty if the tables are known to be wrong.
func (g *lookupGuard) progress() freshness.Progress {
	v := g.view.Load()
	if v.Tables() == freshness.Diverged {
		return freshness.Progress{}
	}
	p := freshness.Progress{Cluster: g.raft.disk.ClusterID()}
	if g.raft.disk.Err() == nil {
		p.Leader = g.raft.leaderID()
	}
	for _, table := range g.raft.fsm.State().Each() {
		if !table.Settings.IsCache() {
			p.Changed = max(p.Changed, table.Version)
		}
	}
	if v.CurrentAt() > 0 {
		p.CurrentAgo = new(g.uptime() - v.CurrentAt())
	}
	return p
}

// addProgress takes the progress of another node into account, unless that belongs to another cluster. A node that was stopped
// right after it joined may not know the id of its own cluster. It believes every node, because that can only defer lookups.
func (g *lookupGuard) addProgress(p freshness.Progress) {
	own := g.raft.disk.ClusterID()
	if p.Cluster == "" || own != "" && p.Cluster != own {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.Leader != "" && p.Leader != g.id {
		g.hearsay = leaderHearsay{id: p.Leader, at: time.Now()}
	}
	g.view.Store(new(g.view.Load().AfterProgress(g.now(), p)))
}

// A leaderHearsay is the leader that another node has named last.
type leaderHearsay struct {
	id string
	at time.Time
}

// presumedLeader returns the server id of the leader that this node follows, or else of one that another node has just named.
func (g *lookupGuard) presumedLeader() string {
	if id := g.raft.leaderID(); id != "" && !g.raft.isStalled() {
		return id
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.hearsay.at) > freshness.LeaderWait {
		return ""
	}
	return g.hearsay.id
}

// reportedLeader returns the server id of the leader as operators should see it, or "" if there is none. A node that cannot write
// follows nobody, but knows from the others who leads.
func (g *lookupGuard) reportedLeader() string {
	if g.raft.isStalled() {
		return g.presumedLeader()
	}
	return g.raft.leaderID()
}

// exchangeProgress answers the queries of other nodes, and sends its own while the tables are not current. It returns when the
// node ends.
func (n *Node) exchangeProgress() {
	ticker := time.NewTicker(progressQueryEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if n.raft.formed() && !n.lookups.isCurrent() {
				n.members.SendToSome(progressMessage{ReplyTo: n.members.Address()}.encode())
			}
		case encoded := <-n.members.Messages():
			n.handleProgressMessage(encoded)
		case <-n.ctx.Done():
			return
		}
	}
}

func (n *Node) handleProgressMessage(encoded []byte) {
	var m progressMessage
	if err := json.Unmarshal(encoded, &m); err != nil {
		n.logger.Debug("malformed gossip message", "err", err)
		return
	}
	if m.ReplyTo != "" {
		n.members.Send(m.ReplyTo, progressMessage{Progress: n.lookups.progress()}.encode())
		return
	}
	n.lookups.addProgress(m.Progress)
}

func (m progressMessage) encode() []byte {
	encoded, _ := json.Marshal(m) // These types always encode.
	return encoded
}
