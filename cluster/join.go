package cluster

import (
	"context"
	"fmt"
	"slices"

	"postraft/cluster/gossip"
	"postraft/cluster/internal/logbridge"
	"postraft/cluster/store"
)

// A new node finds other nodes by gossip. If there is a cluster, its leader admits the node (lead.go). If there is none, the
// nodes bootstrap one (bootstrap.go).

// newMembers returns the gossip of this node, which is not started yet.
func (n *Node) newMembers() *gossip.Members {
	return gossip.New(gossip.Config{
		ID:        n.id,
		Bind:      n.cfg.Gossip,
		Advertise: n.cfg.GossipIP,
		Join:      n.cfg.Join,
		KnownFile: n.disk.Dir.Path(store.KnownMembers),
		Self:      n.gossipMeta,
		Servers:   func() []string { return n.raft.serverIDs() },
		Led:       func() bool { return n.raft.leaderID() != "" },
		Answers:   func(id string) bool { return slices.Contains(n.report.Load().Answering, id) },
		Changed:   n.logMemberChange,
		Conflict:  func(id, address string) { n.survey.setCloneAddress(id, address) },
		Network:   n.cfg.Network,
		Logger:    n.logger,
		Library:   logbridge.Gossip(n.logger, n.port.CountStranger),
	})
}

// gossipMeta returns what this node tells the others about itself.
func (n *Node) gossipMeta() gossip.Meta {
	return gossip.Meta{
		Address:  n.port.Address(),
		Version:  n.cfg.Version,
		Expect:   n.cfg.BootstrapExpect,
		Formed:   n.raft.formed(),
		Nonvoter: n.cfg.Nonvoter,
		MaxBytes: n.cfg.MaxTableBytes,
		Zone:     n.cfg.Zone,
		Level:    n.cfg.CommandLevel,
	}
}

// logMemberChange logs that a member has joined or gone. It warns only while there is a leader, because otherwise this node may
// be the one that is cut off.
func (n *Node) logMemberChange(what, id string) {
	if what == gossip.Gone && n.raft.isServer(id) && n.raft.leaderID() != "" {
		name := n.raft.uniqueName(id)
		n.logger.Warn("member is unreachable; if it is down permanently, run: postraft remove "+name, "member", name)
		return
	}
	n.logger.Info(what, "member", nameOf(id), "id", id)
}

// Join contacts the gossip of the members at these addresses (see gossip.Resolve). One answer is enough. The leader then adds
// this node to the cluster. If this node already belongs to another cluster, the error is ErrRefused.
func (n *Node) Join(ctx context.Context, addresses []string) error {
	if err := n.members.Join(addresses); err != nil {
		return err
	}
	for id, other := range answered(n.peers.askMembers(ctx, n.peers.excludes)) {
		if other.Excludes {
			contents, advice := compareClusters(n.inventory(), other.Inventory)
			return fmt.Errorf("%w: this node already belongs to a cluster, and %s to another: %s",
				ErrRefused, nameOf(id), Condition{Text: contents, Advice: advice})
		}
	}
	return nil
}
