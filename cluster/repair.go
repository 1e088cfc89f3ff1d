package cluster

// This file has the protocol with which a node whose data directory is damaged asks for permission to start afresh.
//
// A leader has every committed entry, so the damaged data is dispensable as long as the other nodes have a leader. But the node must not
// conclude that by itself: it may be a clone of a healthy member, or the leader may belong to a cluster that "postraft recover" has left
// behind. So the node moves no file until this exchange has succeeded:
//
//  1. The node finds a leader that lists its server ID, and sends askRepair with a random token.
//  2. The leader connects to the address that it has for that ID, and sends askRepairToken. A clone is at another address, so the
//     leader does not get the same token back.
//  3. The leader commits an empty entry. The damaged node does not run Raft, so this proves that the others are a quorum.
//  4. The leader commits the node's demotion to a non-voter, and answers the request.
//
// The node then joins under a new ID, and replaces the old server of the same name (membership.View.Admit).

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/gossip"
	"postraft/cluster/internal/membership"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/wait"
)

const (
	// repairTimeout is how long a damaged node looks for a leader. It allows for an election after all hosts have rebooted.
	repairTimeout = 10 * time.Second

	repairRetryPause = time.Second
)

var (
	errNoOtherNode    = errors.New("this node knows no other node that has the tables")
	errNoRepairLeader = errors.New("the other nodes are unreachable, have no quorum without this one, or do not list its ID")
)

// A repairClient is the damaged node's side of the protocol. It has the node's two ports, but neither Raft nor tables.
type repairClient struct {
	serverID string // from the damaged directory
	token    string
	port     *peer.Port
	members  *gossip.Members
}

// requestRepair returns nil once a leader has agreed to replace the server with this ID. It writes nothing to the data directory.
func (n *Node) requestRepair(serverID string) error {
	knownFile := store.Dir(n.cfg.DataDir).Path(store.KnownMembers)
	known, _ := gossip.ReadKnown(knownFile) // If this file is damaged too, the join addresses remain.
	addresses := slices.AppendSeq(slices.Clone(n.cfg.Join), maps.Values(known))
	if len(addresses) == 0 {
		return errNoOtherNode
	}

	identity, err := trust.New(n.cfg.trustConfig(serverID))
	if err != nil {
		return err
	}
	c := &repairClient{serverID: serverID, token: rand.Text()}
	c.port, err = n.listen(identity)
	if err != nil {
		return err
	}
	defer c.port.Close()
	c.port.Serve(c.serveRequest)

	c.members = n.newVisitor(c.port.Address())
	if err := c.members.Start(identity.GossipKeys()); err != nil {
		return fmt.Errorf("start gossip on %s: %w", n.cfg.Gossip, err)
	}
	defer c.members.Close()
	defer c.members.Leave()

	return c.run(n.ctx, addresses)
}

// newVisitor returns a gossip member that only learns the addresses of the others. It has an ID of its own, because a clone must not
// redirect the gossip of its original.
func (n *Node) newVisitor(address string) *gossip.Members {
	return gossip.New(gossip.Config{
		ID:        store.NewServerID(n.cfg.Name),
		Bind:      n.cfg.Gossip,
		Advertise: n.cfg.GossipIP,
		Self:      func() gossip.Meta { return gossip.Meta{Address: address, Version: n.cfg.Version, Nonvoter: true} },
		Servers:   func() []string { return nil },
		Led:       func() bool { return false },
		Answers:   func(string) bool { return false },
		Changed:   func(_, _ string) {},
		Conflict:  func(_, _ string) {},
		Network:   n.cfg.Network,
		Logger:    n.logger,
		Library:   log.New(io.Discard, "", 0),
	})
}

// run repeats the request until a leader agrees or refuses, or until repairTimeout has passed. It finds the members through gossip
// addresses, because the Raft configuration may be among the damaged data.
func (c *repairClient) run(ctx context.Context, gossipAddresses []string) error {
	deadline := time.Now().Add(repairTimeout)
	for {
		c.members.Join(gossipAddresses) // If nobody answers, askLeader reports that.
		err := c.askLeader(ctx)
		if err == nil || errors.Is(err, clustererr.ErrRefused) || time.Now().After(deadline) {
			return err
		}
		wait.Sleep(ctx, repairRetryPause)
	}
}

// askLeader makes one attempt.
func (c *repairClient) askLeader(ctx context.Context) error {
	leader, found := c.findLeader(ctx)
	if !found {
		return errNoRepairLeader
	}
	if _, err := c.port.Ask(ctx, leader.Address+"#"+leader.ID, askRepair, []byte(c.token)); err != nil {
		return fmt.Errorf("request to the leader %s: %w", nameOf(leader.ID), err)
	}
	return nil
}

// findLeader asks all members for their status, and returns a leader that lists the damaged node as a server.
func (c *repairClient) findLeader(ctx context.Context) (leader gossip.Member, found bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	members := c.members.Alive()
	leadersCh := make(chan gossip.Member, len(members))
	var asking sync.WaitGroup
	for _, member := range members {
		asking.Go(func() {
			answer, err := c.port.Ask(ctx, member.Address+"#"+member.ID, askStatus, nil)
			if err != nil {
				return
			}
			var status peerStatus // Only a leader fills in Servers.
			if json.Unmarshal(answer, &status) == nil && slices.Contains(status.Servers, c.serverID) {
				leadersCh <- member
			}
		})
	}
	asking.Wait()
	close(leadersCh)
	leader, found = <-leadersCh
	return leader, found
}

// serveRequest answers only askRepairToken, so the others continue to regard the damaged server as down. It is a peer.Handler.
func (c *repairClient) serveRequest(_ context.Context, _ string, kind byte, _ []byte) ([]byte, error) {
	if kind != askRepairToken {
		return nil, fmt.Errorf("%w: the data directory of %s is damaged", peer.ErrNotDone, nameOf(c.serverID))
	}
	return json.Marshal(c.token)
}

// serveRepair is the leader's side of the protocol. id is the server ID that the asking node has proved.
func (l *leader) serveRepair(ctx context.Context, id, token string) error {
	if err := l.raft.reconfiguring.Acquire(ctx); err != nil {
		return dict.WithKind(peer.ErrNotDone, err)
	}
	defer l.raft.reconfiguring.Release()

	if !l.raft.isServer(id) {
		return fmt.Errorf("%w: %s is not a member", clustererr.ErrRefused, id)
	}
	if err := l.verifyRepairToken(ctx, id, token); err != nil {
		return err
	}
	if err := l.commitEmpty(ctx); err != nil {
		return fmt.Errorf("%w: the other nodes have no quorum without this one: %v", peer.ErrNotDone, err)
	}
	if !l.raft.isVoter(id) {
		return nil
	}
	return l.reconfigure(ctx, membership.Change{Kind: membership.Demote, ID: id, Reason: "its data directory is damaged"})
}

// verifyRepairToken checks that the node which has sent a token is the one at the server's address.
func (l *leader) verifyRepairToken(ctx context.Context, id, token string) error {
	address := membership.LastAddress(l.raft.server(id))
	var answer string
	err := l.peers.ask(ctx, id, address, askRepairToken, nil, &answer)
	switch {
	case err == nil && answer == token:
		return nil
	case err == nil || errors.Is(err, clustererr.ErrRefused):
		return fmt.Errorf("%w: the agent at %s has the same node ID, so this data directory is a copy; give this node another name",
			clustererr.ErrRefused, address)
	default:
		return fmt.Errorf("%w: the cluster knows this node at %s, and cannot reach it there", peer.ErrNotDone, address)
	}
}
