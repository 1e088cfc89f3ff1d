package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster/peer"
)

// This file has two commands of operators: Remove for a dead server, and Leave for a live node. Each sends a request to the
// leader, which answers with serveRemove.

// serverNamed returns the id of the server with this name.
func (r *raftNode) serverNamed(name string) (string, error) {
	for _, id := range r.serverIDs() {
		if nameOf(id) == name {
			return id, nil
		}
	}
	return "", fmt.Errorf("%s: %w", name, ErrNoMember)
}

// Remove removes a server that will not come back. It refuses to remove one that is alive, because that would join again:
// use Leave there.
func (n *Node) Remove(ctx context.Context, name string) error {
	id, err := n.raft.serverNamed(name)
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

// serveRemove serves askRemove. A leader does not remove itself: the next one is asked again.
func (l *leader) serveRemove(ctx context.Context, id string) error {
	l.raft.reconfiguring.Lock()
	defer l.raft.reconfiguring.Unlock()
	if err := l.passVote(ctx, id); err != nil {
		return err
	}
	if id == l.id {
		return cmp.Or(l.transferTo(ctx, ""), errNotLeader)
	}
	return l.reconfigure(ctx, change{kind: remove, id: id, why: "asked for with leave, leave_on_stop or remove"})
}

// passVote prepares the removal of a voter. It promotes a nonvoter that has caught up, without waiting for StableFor: containers
// may be replaced faster than that. It fails if no majority would be left, because raft would lose its leader for good.
func (l *leader) passVote(ctx context.Context, from string) error {
	if !l.raft.isVoter(from) {
		return nil
	}
	others := slices.DeleteFunc(l.peers.mayVote(), func(id string) bool { return id == from || l.isSilent(id) })
	told, _ := json.Marshal(notice{Cluster: *l.raft.disk.cluster.Load(), Now: time.Now()}) // a successor needs the cluster id
	commit := l.raft.CommitIndex()
	answers := askAll[peerStatus](ctx, l.peers, others, askStatus, told)
	for id, a := range answers {
		fit := isFit(a, commit) && !a.value.Leaving && l.report.Load().Faults[id] == ""
		if fit && !l.raft.isVoter(id) && len(l.raft.voters()) <= l.peers.votersToKeep() {
			if err := l.reconfigure(ctx, change{kind: promote, id: id, why: nameOf(from) + " goes"}); err != nil {
				return err
			}
		}
	}
	left := slices.DeleteFunc(l.raft.voters(), func(id string) bool { return id == from })
	runs := func(id string) bool {
		_, alive := l.peers.members.Member(id)
		return alive && !nodeIsGone(answers[id].err)
	}
	switch {
	case len(left) == 0:
		return fmt.Errorf("%w: this is the only voter; stop the agent and remove its data directory to end the cluster", ErrRefused)
	case isMajority(left, func(id string) bool { a, asked := answers[id]; return asked && a.err == nil }):
		return nil
	case isMajority(left, runs):
		return fmt.Errorf("%w: too few of the other voters answer in time", peer.ErrNotDone)
	}
	return fmt.Errorf("%w: without %s no majority of the voters answers; start or remove the silent ones", ErrRefused, nameOf(from))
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
