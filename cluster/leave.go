package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/peer"
	"postraft/dict"
)

// This file has three commands of operators: TransferLeader, Remove for a dead server, and Leave for a live node. Each sends a
// request to the leader. The functions serveTransfer and serveRemove answer there.

// transferCommandTimeout is how long TransferLeader tries.
const transferCommandTimeout = 5 * time.Second

// memberID returns the id of the server with this name.
func (n *Node) memberID(name string) (string, error) {
	for _, s := range n.raft.servers() {
		if nameOf(string(s.ID)) == name {
			return string(s.ID), nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, ErrNoMember)
}

// TransferLeader transfers the leadership to the voter with this name, or to any voter if name is empty.
func (n *Node) TransferLeader(ctx context.Context, name string) (err error) {
	to := ""
	if name != "" {
		if to, err = n.memberID(name); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, transferCommandTimeout)
	defer cancel()
	if err := n.raft.waitForLeader(ctx); err != nil {
		return fmt.Errorf("hand over leadership: %w: %w", ErrNoLeader, err)
	}
	for before := n.raft.leaderID(); ; {
		now := n.raft.leaderID()
		if now != "" && (now == to || to == "" && now != before) {
			return nil
		}
		_, err := n.peers.askLeader(ctx, askTransfer, []byte(to))
		if errors.Is(err, ErrRefused) {
			return err
		}
		if ended := n.raft.backOff(ctx); ended != nil {
			return fmt.Errorf("hand over leadership: %s still leads: %w: %w", nameOf(now), dict.ErrRetry, cmp.Or(err, ended))
		}
	}
}

// serveTransfer serves askTransfer. It works on the leader only.
func (n *Node) serveTransfer(ctx context.Context, to string) error {
	switch {
	case !n.raft.leads():
		return errNotLeader
	case to == n.id:
		return nil // an earlier attempt succeeded
	}
	return n.peers.transferLeadership(ctx, to)
}

// Remove removes a server that will not come back. It refuses to remove one that is alive, because that would join again:
// use Leave there.
func (n *Node) Remove(ctx context.Context, name string) error {
	id, err := n.memberID(name)
	if err != nil {
		return err
	}
	if n.peers.isAlive(ctx, id) {
		return fmt.Errorf("%w: %s is alive; run there: postraft leave", ErrRefused, name)
	}
	return n.removeServer(ctx, id)
}

// removeServer makes the leader remove a server. It tries again if the leader is lost.
func (n *Node) removeServer(ctx context.Context, id string) error {
	for {
		_, err := n.peers.askLeader(ctx, askRemove, []byte(id))
		if err == nil || errors.Is(err, ErrRefused) {
			return err
		}
		if id == n.id && n.survey.unlisted.Load() { // the answer to an earlier request was lost
			return nil
		}
		if n.raft.backOff(ctx) != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}

// serveRemove serves askRemove. It works on the leader only. A leader does not remove itself: the next one is asked again.
func (n *Node) serveRemove(ctx context.Context, id string) error {
	n.raft.reconfiguring.Lock()
	defer n.raft.reconfiguring.Unlock()
	if n.leader.Load() == nil || !n.raft.leads() {
		return errNotLeader
	}
	if err := n.peers.passVote(ctx, id); err != nil {
		return err
	}
	if id == n.id {
		return cmp.Or(n.peers.transferLeadership(ctx, ""), errNotLeader)
	}
	return n.raft.await(ctx, n.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout))
}

// passVote prepares the removal of a voter. It promotes a nonvoter that has caught up, without waiting for StableFor: containers
// may be replaced faster than that. It fails if no majority would be left, because raft would lose its leader for good.
func (p *peers) passVote(ctx context.Context, from string) error {
	if !slices.Contains(p.raft.voters(), from) {
		return nil
	}
	others := slices.DeleteFunc(p.mayVote(), func(id string) bool { return id == from || p.isSilent(id) })
	told, _ := json.Marshal(notice{Cluster: *p.raft.disk.cluster.Load(), Now: time.Now()}) // a successor needs the cluster id
	answering, commit := 0, p.raft.CommitIndex()
	answers := askAll[peerStatus](ctx, p, others, askStatus, told)
	for id, a := range answers {
		server, _ := p.raft.server(id)
		if server.Suffrage == raft.Voter && a.err == nil {
			answering++
		} else if isFit(a, commit) && !a.value.Leaving && p.raft.report.Load().Faults[id] == "" &&
			len(p.raft.voters()) <= p.votersToKeep() {
			if err := p.raft.await(ctx, p.raft.AddVoter(server.ID, server.Address, 0, enqueueTimeout)); err != nil {
				return err
			}
			p.raft.logger.Info(string(addVoter), "member", nameOf(id), "id", id, "reason", nameOf(from)+" goes")
			answering++
		}
	}
	running := slices.DeleteFunc(p.raft.voters(), func(id string) bool {
		_, alive := p.members.Member(id)
		return id == from || !alive || nodeIsGone(answers[id].err)
	})
	switch left := len(p.raft.voters()) - 1; {
	case left == 0:
		return fmt.Errorf("%w: this is the only voter; stop the agent and remove its data directory to end the cluster", ErrRefused)
	case answering <= left/2 && len(running) > left/2:
		return fmt.Errorf("%w: too few of the other voters answer in time", peer.ErrNotDone)
	case answering <= left/2:
		return fmt.Errorf("%w: without %s no majority of the voters answers; start or remove the silent ones", ErrRefused, nameOf(from))
	}
	return nil
}

// Leave removes this node from the cluster for good and stops it. A leader transfers its leadership first.
func (n *Node) Leave(ctx context.Context) error { return n.leave(ctx, n.disk.markLeft) }

// LeaveUntilRestart is Leave, but at its next start the node discards its data for this reason, and joins anew.
func (n *Node) LeaveUntilRestart(ctx context.Context, reason string) error {
	return n.leave(ctx, func() {
		if n.disk.dir.Discard(reason) != nil {
			n.disk.markLeft()
		}
	})
}

func (n *Node) leave(ctx context.Context, markData func()) error {
	n.survey.leaving.Store(true)
	if err := n.removeServer(ctx, n.id); err != nil {
		n.survey.leaving.Store(false)
		return fmt.Errorf("leave: %w", err)
	}
	markData()
	if err := n.members.Leave(); err != nil {
		n.logger.Warn("leaving not confirmed by gossip", "err", err)
	}
	n.logger.Info("left the cluster")
	n.cancel(ErrClosed)
	return nil
}
