package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/clustererr"
	"postraft/cluster/gossip"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/wait"
)

// This file forms a new cluster. Nodes that can reach an existing cluster must never form a second one, and two groups of new
// nodes that can reach each other must form only one.
//
// Once Config.BootstrapExpect candidates see each other, the one with the smallest id coordinates. It asks every member for a
// pledge, itself included. A member pledges only if
//
//   - each of its join addresses has answered or timed out,
//   - it has never seen a member of a cluster, and
//   - no other coordinator may still rely on its pledge.
//
// One refusal ends the attempt. Otherwise the coordinator writes the first raft configuration.

const (
	// bootstrapPause is the shortest time between two attempts. A random part of the same length separates rival coordinators.
	bootstrapPause = 125 * time.Millisecond

	// pledgeTimeout is longer than gossip.Members.ContactAll takes.
	pledgeTimeout = 9500 * time.Millisecond

	// contactValidFor is how long the result of ContactAll is reused for further pledges.
	contactValidFor = 2 * time.Second
)

// A bootstrapper forms a cluster with other new nodes, as the coordinator or by its pledge.
type bootstrapper struct {
	*nodeBase
	raft    *raftNode
	peers   *peers
	members *gossip.Members
	dir     store.Dir

	coordinating atomic.Bool // an attempt collects pledges or uses them
	sawCluster   atomic.Bool // this process has seen a member of a cluster, which may be unreachable now

	pledging    wait.Lock // held by pledgeTo; guards contactedAt
	contactedAt time.Time // when ContactAll returned last
}

// run returns when this node belongs to a cluster or must wait for an existing one, or when the node ends.
func (b *bootstrapper) run() {
	if b.cfg.BootstrapExpect == 0 {
		return
	}
	lastReason := ""
	for b.ctx.Err() == nil && b.checkMayBootstrap() == nil {
		err := b.attempt()
		if err != nil && err.Error() != lastReason {
			b.logger.Info("cluster not formed yet", "reason", err)
			lastReason = err.Error()
		}
		if !b.raft.formed() {
			wait.Sleep(b.ctx, bootstrapPause+rand.N(bootstrapPause))
		}
	}
	// The other nodes announce their cluster when they are ready.
	if b.ctx.Err() == nil && b.raft.isVoter(b.id) {
		b.members.Announce()
	}
}

// checkMayBootstrap returns ErrRefused if this node knows that a cluster exists.
func (b *bootstrapper) checkMayBootstrap() error {
	if b.raft.formed() || b.dir.Has(store.RejoinMark) {
		return fmt.Errorf("%w: %s already belongs to a cluster, or is waiting to rejoin one", clustererr.ErrRefused, b.cfg.Name)
	}
	for _, m := range b.members.Alive() {
		if m.Formed {
			b.sawCluster.Store(true)
		}
	}
	if b.sawCluster.Load() {
		return fmt.Errorf("%w: %s has found an existing cluster", clustererr.ErrRefused, b.cfg.Name)
	}
	return nil
}

// attempt forms the cluster if this node is the coordinator and there are enough candidates. It returns why an attempt has
// failed, or nil if none was due.
func (b *bootstrapper) attempt() error {
	alive := b.members.Alive()
	candidates := b.candidates(alive)
	if len(groupByName(candidates)) < b.cfg.BootstrapExpect || candidates[0] != b.id {
		return nil
	}
	b.coordinating.Store(true)
	defer b.coordinating.Store(false)

	pledged, err := b.collectPledges(alive)
	if err != nil {
		return err
	}
	first, err := b.firstConfiguration(pledged)
	if err != nil {
		return err
	}
	err = b.raft.await(b.ctx, b.raft.BootstrapCluster(first))
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // A leader has reached this node meanwhile.
	}
	if err != nil {
		return fmt.Errorf("write the initial configuration: %w", err)
	}
	b.logger.Info("cluster formed", "servers", len(first.Servers))
	return nil
}

// candidates returns the sorted ids of the members that want to form the same cluster as this node.
func (b *bootstrapper) candidates(members map[string]gossip.Member) []string {
	var ids []string
	for id, m := range members {
		if m.Expect == b.cfg.BootstrapExpect && !m.Nonvoter {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// collectPledges asks the members for their pledges, and returns those that have given one. It fails if one of them refuses, or
// if a member has turned up that was not asked.
func (b *bootstrapper) collectPledges(members map[string]gossip.Member) (map[string]gossip.Member, error) {
	ids := slices.Sorted(maps.Keys(members))
	answers := askAll[noContent](b.ctx, b.peers, ids, askPledge, nil)
	pledged := map[string]gossip.Member{}
	for _, id := range ids {
		err := answers[id].err
		if errors.Is(err, clustererr.ErrRefused) {
			return nil, fmt.Errorf("pledge of %s: %w", nameOf(id), err)
		}
		if err == nil {
			pledged[id] = members[id]
		}
	}
	for id := range b.members.Alive() {
		if _, asked := members[id]; !asked {
			return nil, fmt.Errorf("%s has just been discovered", nameOf(id))
		}
	}
	return pledged, nil
}

// firstConfiguration chooses the founding servers among the members that have pledged. It leaves out members that share a name,
// because all but one of them are about to stop (conflict.go).
func (b *bootstrapper) firstConfiguration(pledged map[string]gossip.Member) (raft.Configuration, error) {
	byName := groupByName(slices.Collect(maps.Keys(pledged)))
	founders := slices.DeleteFunc(b.candidates(pledged), func(id string) bool { return len(byName[nameOf(id)]) > 1 })
	if len(founders) < b.cfg.BootstrapExpect || founders[0] != b.id {
		return raft.Configuration{}, fmt.Errorf("only %d of %d nodes are reachable on their raft port and have a unique name",
			len(founders), b.cfg.BootstrapExpect)
	}
	var first raft.Configuration
	for i, id := range founders[:b.cfg.BootstrapExpect] {
		server := raft.Server{
			Suffrage: raft.Voter,
			ID:       raft.ServerID(id),
			Address:  raft.ServerAddress(pledged[id].Address),
		}
		if i >= b.cfg.Voters {
			server.Suffrage = raft.Nonvoter
		}
		first.Servers = append(first.Servers, server)
	}
	return first, nil
}

// pledgeTo promises to form a cluster only with this coordinator. The promise is kept on disk, and holds while the coordinator
// may rely on it.
func (b *bootstrapper) pledgeTo(ctx context.Context, coordinator string) error {
	if err := b.pledging.Acquire(ctx); err != nil {
		return err
	}
	defer b.pledging.Release()

	if b.checkMayBootstrap() == nil && time.Since(b.contactedAt) > contactValidFor {
		if err := b.members.ContactAll(b.ctx); err != nil {
			return dict.WithKind(clustererr.ErrRefused, err)
		}
		b.contactedAt = time.Now()
	}
	if err := b.checkMayBootstrap(); err != nil {
		return err
	}
	previous, err := b.dir.Read(store.PledgeFile)
	if err != nil {
		return err
	}
	if previous == coordinator {
		return nil
	}
	if b.mayRelyOnPledge(ctx, previous) {
		return fmt.Errorf("%w: %s is pledged to %s", clustererr.ErrRefused, b.cfg.Name, nameOf(previous))
	}
	return b.dir.Write(store.PledgeFile, coordinator)
}

// mayRelyOnPledge reports whether a coordinator is alive and has not released its pledges.
func (b *bootstrapper) mayRelyOnPledge(ctx context.Context, coordinator string) bool {
	m, alive := b.members.Member(coordinator)
	if !alive {
		return false
	}
	var status peerStatus
	err := b.peers.ask(ctx, coordinator, m.Address, askStatus, nil, &status)
	return err != nil || !status.Releases
}

// releasesPledges reports whether all attempts of this node to form a cluster have failed. The order of the conditions matters:
// an attempt ends only after it has written the configuration, unless the node ends.
func (b *bootstrapper) releasesPledges() bool {
	return !b.coordinating.Load() && !b.raft.formed() && b.ctx.Err() == nil
}
