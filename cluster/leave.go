package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/attempt"
	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/membership"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/wait"
)

// A server is taken out of the cluster by Remove if it is dead, and by Leave if it runs. Both send a request to the leader, which
// answers with serveRemove.

// DefaultLeaveTimeout is how long a stopping agent should let LeaveUntilRestart try. Together with the rest of the shutdown it
// fits the 30 seconds that Kubernetes grants by default.
const DefaultLeaveTimeout = 25 * time.Second

// silentMemberWait is how long Remove waits for gossip's verdict on a member that does not answer, and silentMemberPause is the time
// between two questions to that member.
const (
	silentMemberWait  = 30 * time.Second
	silentMemberPause = 500 * time.Millisecond
)

// refusedLeavePause is the time between two attempts of LeaveUntilRestart while the leader refuses.
const refusedLeavePause = 250 * time.Millisecond

// ErrLastMember says that a node cannot leave because no other member exists. It wraps ErrRefused.
var ErrLastMember error = refusedError{cause: "this is the only member of the cluster"}

// HasLeft reports whether the node with this data directory has left its cluster or was removed, and has not been reset since.
func HasLeft(dataDir string) bool {
	dir := store.Dir(dataDir)
	return dir.Has(store.LeftMark) && !dir.Has(store.DiscardMark)
}

// Remove removes the server with this name or id, which is down permanently. It refuses to remove one that is alive: use Leave
// there. The error is dict.ErrUnknownOutcome if the removal may still take effect.
func (n *Node) Remove(ctx context.Context, name string) error {
	id, err := n.raft.findServer(name)
	if err != nil {
		return err
	}
	switch n.awaitLiveness(ctx, id) {
	case answering:
		return refusedError{cause: "node " + name + " is running", hint: "to remove it, run on that node: postraft leave"}
	case silent:
		return refusedError{cause: "node " + name + " does not answer, but is not yet known to be down", hint: "try again with --timeout 1m"}
	}
	return n.removeServer(ctx, id, &attempt.History{})
}

// awaitLiveness waits for a while if a member is silent. That is so for some seconds after its address has vanished, as that of a pod does.
func (n *Node) awaitLiveness(ctx context.Context, id string) liveness {
	ctx, cancel := context.WithTimeout(ctx, silentMemberWait)
	defer cancel()
	for ctx.Err() == nil {
		if state := n.peers.livenessOf(ctx, id); state != silent {
			return state
		}
		wait.Sleep(ctx, silentMemberPause)
	}
	return silent
}

// Leave removes this node from the cluster permanently and stops it. A leader transfers its leadership first. After
// dict.ErrUnknownOutcome the node keeps running, and stops if it finds that it was removed after all.
func (n *Node) Leave(ctx context.Context) error {
	n.survey.leaving.Store(true)
	if err := n.removeServer(ctx, n.id, &attempt.History{}); err != nil {
		n.survey.leaving.Store(false)
		return err
	}
	n.disk.MarkLeft()
	n.stopAfterLeaving()
	return nil
}

// LeaveUntilRestart is Leave for a node that is being shut down. At its next start the node discards its data for this reason,
// and joins as a new member.
//
// LeaveUntilRestart keeps trying until ctx ends, even while the leader refuses, because the node that will replace it as a voter may
// still be starting. It fails with ErrLastMember once all other members have left, unless a new node is about to join.
func (n *Node) LeaveUntilRestart(ctx context.Context, reason string) error {
	n.survey.leaving.Store(true)
	if err := n.removeSelfPatiently(ctx); err != nil {
		n.survey.leaving.Store(false)
		return err
	}
	if err := n.disk.Dir.Discard(reason); err != nil {
		n.disk.MarkLeft()
	}
	n.stopAfterLeaving()
	return nil
}

// removeSelfPatiently repeats the removal of this node while the leader refuses it.
func (n *Node) removeSelfPatiently(ctx context.Context) error {
	var tried attempt.History
	for {
		if slices.Equal(n.raft.serverIDs(), []string{n.id}) && !n.hasNewcomer(ctx) {
			return ErrLastMember
		}
		err := n.removeServer(ctx, n.id, &tried)
		if err == nil || !errors.Is(tried.Reason(), clustererr.ErrRefused) {
			return err
		}
		wait.Sleep(ctx, refusedLeavePause)
		if ctx.Err() != nil {
			return err
		}
	}
}

// hasNewcomer reports whether gossip knows a running node that belongs to no cluster yet.
func (n *Node) hasNewcomer(ctx context.Context) bool {
	for id, m := range n.members.Alive() {
		if id != n.id && !m.Formed && n.peers.isAlive(ctx, id) {
			return true
		}
	}
	return false
}

func (n *Node) stopAfterLeaving() {
	if err := n.members.Leave(); err != nil {
		n.logger.Info("gossip has not confirmed the departure", "err", err)
	}
	n.logger.Info("left the cluster")
	n.cancel(ErrClosed)
}

// removeServer asks the leader to remove a server. It tries again until ctx ends, unless the leader refuses. The error is
// dict.ErrUnknownOutcome if the server may have been removed, or may still be.
func (n *Node) removeServer(ctx context.Context, id string, tried *attempt.History) error {
	for {
		err := n.peers.tryLeader(ctx, tried, askRemove, []byte(id))
		if err == nil {
			return nil
		}
		if errors.Is(err, clustererr.ErrRefused) {
			return tried.Failure(err)
		}
		if id == n.id && n.survey.unlisted.Load() {
			return nil // An earlier request has succeeded, and its answer was lost.
		}
		if n.raft.backOff(ctx) != nil {
			return tried.Failure(noLeaderError(tried.Reason()))
		}
	}
}

// serveRemove serves askRemove. A leader does not remove itself: it transfers its leadership, and the next leader is asked.
func (l *leader) serveRemove(ctx context.Context, id string) error {
	if err := l.raft.reconfiguring.Acquire(ctx); err != nil {
		return dict.WithKind(peer.ErrNotDone, err)
	}
	defer l.raft.reconfiguring.Release()

	if l.raft.isVoter(id) {
		if err := l.prepareVoterRemoval(ctx, id); err != nil {
			return err
		}
	}
	if id != l.id {
		return l.reconfigure(ctx, membership.Change{Kind: membership.Remove, ID: id, Reason: "requested by leave, leave_on_stop or remove"})
	}
	if err := l.transferTo(ctx, ""); err != nil {
		return fmt.Errorf("%w: the leadership must be transferred first: %v", peer.ErrNotDone, err)
	}
	return errNotLeader
}

// prepareVoterRemoval promotes a replacement for a voter if there is one, and checks that the others are a quorum without it.
func (l *leader) prepareVoterRemoval(ctx context.Context, departing string) error {
	others := slices.DeleteFunc(l.peers.mayVote(), func(id string) bool { return id == departing || l.isSilent(id) })
	commit := l.raft.CommitIndex()
	answers := l.examine(ctx, others)

	if err := l.promoteReplacements(ctx, departing, answers, commit); err != nil {
		return err
	}
	remaining := slices.DeleteFunc(l.raft.voters(), func(id string) bool { return id == departing })
	if err := l.checkQuorum(departing, remaining, answers); err != nil {
		return err
	}
	// If all voters are leaving, the leader goes last. Otherwise the leadership would circle among them.
	staying := slices.ContainsFunc(remaining, func(id string) bool { return !answers[id].value.Leaving })
	if departing == l.id && !staying {
		return fmt.Errorf("%w: other voters are also leaving, and must finish first", peer.ErrNotDone)
	}
	return nil
}

// promoteReplacements promotes nonvoters until the cluster has enough voters without the departing one. It does not wait for
// Config.StableFor, because containers may be replaced faster than that.
func (l *leader) promoteReplacements(ctx context.Context, departing string, answers map[string]answer[peerStatus], commit uint64) error {
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		a := answers[id]
		healthy := isFit(a, commit) && !a.value.Leaving && l.report.Load().Faults[id] == ""
		if !healthy || l.raft.isVoter(id) || len(l.raft.voters()) > l.peers.votersToKeep() {
			continue
		}
		promotion := membership.Change{Kind: membership.Promote, ID: id, Reason: "it replaces " + nameOf(departing)}
		if err := l.reconfigure(ctx, promotion); err != nil {
			return err
		}
	}
	return nil
}

// checkQuorum fails unless a majority of the remaining voters has answered and can write. Raft would lose its leader permanently
// otherwise.
func (l *leader) checkQuorum(departing string, remaining []string, answers map[string]answer[peerStatus]) error {
	answered := func(id string) bool {
		a, asked := answers[id]
		return asked && a.err == nil && a.value.Disk == ""
	}
	running := func(id string) bool {
		_, alive := l.peers.members.Member(id)
		return alive && !nodeIsGone(answers[id].err) && answers[id].value.Disk == ""
	}
	switch {
	case len(remaining) == 0:
		return fmt.Errorf("%w: this is the only voter; it may have the last copy of the tables, so to dissolve the cluster, "+
			"run \"postraft snapshot save FILE\" and stop the agent", clustererr.ErrRefused)
	case consensus.IsMajority(remaining, answered):
		return nil
	case consensus.IsMajority(remaining, running):
		return fmt.Errorf("%w: too few of the other voters responded in time", peer.ErrNotDone)
	}
	return fmt.Errorf("%w: without %s the cluster would lose quorum; first start, repair or remove the voters that have failed",
		clustererr.ErrRefused, nameOf(departing))
}
