package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"postraft/cluster/clustererr"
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
		Redirect:  n.askGossipAddress,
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

// askGossipAddress returns the gossip address of the node whose raft port is at HOST:PORT.
func (n *Node) askGossipAddress(ctx context.Context, address string) (string, error) {
	id, err := n.port.Identify(ctx, address)
	if err != nil {
		return "", err
	}
	body, err := n.port.Ask(ctx, address+"#"+id, askStatus, nil)
	if err != nil {
		return "", err
	}
	var status peerStatus
	if err := json.Unmarshal(body, &status); err != nil {
		return "", fmt.Errorf("decode the status of %s: %w", nameOf(id), err)
	}
	return status.Gossip, nil
}

// Join contacts the members at these gossip or raft addresses (see gossip.Resolve). One answer is enough. The leader then adds
// this node to the cluster. If this node already belongs to another cluster, the error is ErrRefused.
func (n *Node) Join(ctx context.Context, addresses []string) error {
	if err := n.members.Join(addresses); err != nil {
		return err
	}
	for id, other := range answered(n.peers.askMembers(ctx, n.peers.excludes)) {
		if other.Excludes {
			return n.otherClusterError(nameOf(id), other.Inventory)
		}
	}
	return nil
}

// otherClusterError explains why this node cannot join the cluster of a member. theirs is nil if that member has not told.
func (n *Node) otherClusterError(member string, theirs *Inventory) error {
	own := n.inventory()
	if own.IsEmpty() && len(n.raft.serverIDs()) == 1 {
		return fmt.Errorf("%w: this node has formed its own, empty cluster; to give that up, restart its agent once with --reset and "+
			"without --bootstrap-expect, and then repeat this command", clustererr.ErrRefused)
	}
	contents, advice := compareClusters(own, theirs)
	return fmt.Errorf("%w: this node and %s belong to different clusters, which cannot be merged: %s; %s",
		clustererr.ErrRefused, member, contents, advice)
}
