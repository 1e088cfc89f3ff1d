package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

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
		if n.raft.backOff(ctx) != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}

// serveRemove serves askRemove. It works on the leader only. Raft would take a removal that the other voters cannot commit, and
// the cluster would have no leader from then on.
func (n *Node) serveRemove(ctx context.Context, id string) error {
	if id == n.id && n.raft.leads() {
		return fmt.Errorf("%w: the leader does not remove itself", ErrRefused)
	}
	n.raft.reconfiguring.Lock()
	defer n.raft.reconfiguring.Unlock()
	if voters := n.raft.voters(); slices.Contains(voters, id) && n.raft.leads() {
		others := askAll[peerStatus](ctx, n.peers, slices.DeleteFunc(voters, func(v string) bool { return v == id }), askStatus, nil)
		maps.DeleteFunc(others, func(_ string, a answer[peerStatus]) bool { return a.err != nil })
		if len(others) <= (len(voters)-1)/2 {
			return fmt.Errorf("%w: without %s no majority of the voters answers; start or remove the silent ones first", ErrRefused, nameOf(id))
		}
	}
	return n.raft.await(ctx, n.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout))
}

// Leave removes this node from the cluster for good and stops it. A leader transfers its leadership first. The only voter
// cannot leave.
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
	if voters := n.raft.voters(); len(voters) == 1 && voters[0] == n.id {
		return fmt.Errorf("leave: %w: this is the only voter; stop the agent and remove its data directory to end the "+
			"cluster", ErrRefused)
	}
	n.survey.leaving.Store(true)
	var err error
	if n.raft.leads() {
		err = n.peers.transferLeadership(ctx, "")
	}
	if err == nil {
		err = n.removeServer(ctx, n.id)
	}
	if err != nil {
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
