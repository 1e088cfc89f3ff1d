package cluster

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/gossip"
	"postraft/cluster/store"
)

// A new node finds other nodes by gossip. If there is a cluster, its leader adds the node (admitMembers). If there is none, the
// nodes form one (formCluster).

// newMembers returns the gossip of this node, which is not started yet.
func (n *Node) newMembers() *gossip.Members {
	return gossip.New(gossip.Config{
		ID: n.id, Bind: n.cfg.Gossip, Advertise: n.cfg.GossipIP, Join: n.cfg.Join,
		KnownFile: n.disk.dir.Path(store.KnownMembers), Logger: n.logger,
		Library: log.New(gossipWriter{n.logger, n.port.CountStranger}, "", 0),
		Self: func() gossip.Meta {
			return gossip.Meta{Address: n.port.Address(), Version: n.cfg.Version, Expect: n.cfg.BootstrapExpect, Formed: n.raft.formed(),
				Nonvoter: n.cfg.Nonvoter, MaxBytes: n.cfg.MaxTableBytes, Zone: n.cfg.Zone, Level: n.cfg.CommandLevel}
		},
		Servers: func() []string { return n.raft.serverIDs() },
		Led:     func() bool { return n.raft.leaderID() != "" },
		Answers: func(id string) bool { return slices.Contains(n.report.Load().Answering, id) },
		Changed: func(what, id string) {
			// Without a leader, this node may be the one that is cut off.
			if what == gossip.Gone && n.raft.isServer(id) && n.raft.leaderID() != "" {
				n.logger.Warn("member does not answer; if it will not come back, run: postraft remove "+nameOf(id), "member", nameOf(id))
				return
			}
			n.logger.Info(what, "member", nameOf(id), "id", id)
		},
		Conflict: func(id, address string) { n.survey.setCopyAddress(id, address) },
	})
}

// Join contacts the gossip of the members at these addresses (see gossip.Resolve). One answer is enough. The leader then adds
// this node to the cluster. If this node already belongs to another cluster, the error is ErrRefused.
func (n *Node) Join(ctx context.Context, addresses []string) error {
	if err := n.members.Join(addresses); err != nil {
		return err
	}
	if other := n.peers.otherCluster(ctx, false); other != "" {
		return fmt.Errorf("%w: this node belongs to a cluster already, and %s to another; to give up its tables and join, "+
			"start it once with: postraft agent --reset", ErrRefused, other)
	}
	return nil
}

// forming is what a node is doing to form a cluster.
type forming struct {
	pledging    sync.Mutex  // held by pledgeTo
	coordinates atomic.Bool // tryToForm collects pledges or uses them; each attempt collects all of them anew
}

// formCluster forms a new cluster once Config.BootstrapExpect nodes without a cluster see each other. The node with the
// smallest id coordinates. It writes the first configuration only after all others have pledged to it. So the same nodes
// cannot form two clusters.
//
// If any member already belongs to a cluster, no new one is formed: the leader of that cluster adds the new nodes.
//
// formCluster returns when this node belongs to a cluster, or when the node ends.
func (n *Node) formCluster() {
	if n.cfg.BootstrapExpect == 0 {
		return
	}
	for !n.raft.formed() && !n.disk.dir.Has(store.RejoinMark) {
		if err := n.tryToForm(); err != nil {
			n.logger.Info("cluster not formed yet", "reason", err)
		}
		if sleep(n.ctx, 250*time.Millisecond); n.ctx.Err() != nil {
			return
		}
	}
	if slices.Contains(n.raft.voters(), n.id) { // the others announce it when they are ready
		n.members.Announce()
	}
}

func (n *Node) tryToForm() error {
	alive := n.members.Alive()
	maps.DeleteFunc(alive, func(_ string, m gossip.Member) bool {
		return !m.Formed && (m.Expect != n.cfg.BootstrapExpect || m.Nonvoter)
	})
	ids := slices.Sorted(maps.Keys(alive))
	if slices.ContainsFunc(ids, func(id string) bool { return alive[id].Formed }) || len(ids) < n.cfg.BootstrapExpect ||
		ids[0] != n.id {
		return nil
	}
	n.forming.coordinates.Store(true)
	defer n.forming.coordinates.Store(false)
	var first raft.Configuration
	for i, id := range ids[:n.cfg.BootstrapExpect] {
		if err := n.peers.ask(n.ctx, id, alive[id].Address, askPledge, nil, nil); err != nil {
			return fmt.Errorf("pledge of %s: %w", nameOf(id), err)
		}
		server := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(alive[id].Address)}
		if i >= n.cfg.Voters {
			server.Suffrage = raft.Nonvoter
		}
		first.Servers = append(first.Servers, server)
	}
	err := n.raft.await(n.ctx, n.raft.BootstrapCluster(first))
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("write the first configuration: %w", err)
	}
	n.logger.Info("cluster formed", "servers", len(first.Servers))
	return nil
}

// pledgeTo promises to form a cluster only with this coordinator. The promise is kept on disk. It holds while the
// coordinator may rely on it.
func (n *Node) pledgeTo(ctx context.Context, coordinator string) error {
	n.forming.pledging.Lock()
	defer n.forming.pledging.Unlock()
	if n.raft.formed() || n.disk.dir.Has(store.RejoinMark) {
		return fmt.Errorf("%w: %s belongs to a cluster, or waits for the one that it was a member of", ErrRefused, n.cfg.Name)
	}
	before, err := n.disk.dir.Read(store.PledgeFile)
	if err != nil {
		return err
	}
	if before != coordinator && n.mayRelyOnPledge(ctx, before) {
		return fmt.Errorf("%w: %s is pledged to %s", ErrRefused, n.cfg.Name, nameOf(before))
	}
	return n.disk.dir.Write(store.PledgeFile, coordinator)
}

// mayRelyOnPledge reports whether gossip calls a coordinator alive, and the coordinator does not release its pledges.
func (n *Node) mayRelyOnPledge(ctx context.Context, coordinator string) bool {
	m, alive := n.members.Member(coordinator)
	var s peerStatus
	return alive && (n.peers.ask(ctx, coordinator, m.Address, askStatus, nil, &s) != nil || !s.Releases)
}

// releasesPledges reports whether all attempts of this node to form a cluster have failed. The order of the conditions matters:
// an attempt ends only after it has written the configuration, unless the node ends.
func (n *Node) releasesPledges() bool {
	return !n.forming.coordinates.Load() && !n.raft.formed() && n.ctx.Err() == nil
}
