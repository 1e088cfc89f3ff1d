package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/attempt"
	"postraft/cluster/peer"
	"postraft/dict"
)

// Raft refuses all writes while it transfers the leadership, and waits for the successor to catch up. A transfer therefore begins
// only when the successor is known to be healthy and up to date.

const (
	transferTimeout      = 3 * time.Second // for all attempts of one leader
	transferRoundTimeout = 5 * time.Second // for Node.transferOnce
	maxTransferPatience  = 30 * time.Second
)

var errStillLeader = errors.New("is still the leader")

// transferPatience returns how long Node.TransferLeader tries. A long timeout lets a caller outlast an overloaded successor. Only half
// of it is used, so that a successor which is down is reported well before the caller gives up.
func transferPatience(ctx context.Context) time.Duration {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return transferRoundTimeout
	}
	return min(max(time.Until(deadline)/2, transferRoundTimeout), maxTransferPatience)
}

// TransferLeader transfers the leadership to the voter with this name or id, or to any healthy voter if name is empty. The error
// is ErrRefused if the named server is no voter or cannot write, and dict.ErrUnknownOutcome if the transfer may still happen.
func (n *Node) TransferLeader(ctx context.Context, name string) error {
	target := ""
	if name != "" {
		id, err := n.raft.findServer(name)
		if err != nil {
			return err
		}
		target = id
	}
	lastStart := time.Now().Add(transferPatience(ctx) - transferRoundTimeout)
	var firstErr error // It names the original obstacle, whereas later errors may only show its consequences.
	for {
		err := n.transferOnce(ctx, target)
		if !errors.Is(err, errStillLeader) {
			return err
		}
		if firstErr == nil {
			firstErr = err
		}
		if time.Now().After(lastStart) || n.raft.backOff(ctx) != nil {
			return firstErr
		}
	}
}

// transferOnce is one round of TransferLeader. target is a server id, or empty.
func (n *Node) transferOnce(ctx context.Context, target string) error {
	ctx, cancel := context.WithTimeout(ctx, transferRoundTimeout)
	defer cancel()
	if err := n.raft.waitForLeader(ctx); err != nil {
		return noLeaderError(err)
	}

	previous := n.raft.leaderID()
	began := time.Now()
	var tried attempt.History
	for {
		current := n.raft.leaderID()
		if current != "" && (current == target || target == "" && current != previous) {
			return nil
		}
		err := n.peers.tryLeader(ctx, &tried, askTransfer, []byte(target))
		if errors.Is(err, clustererr.ErrRefused) {
			return tried.Failure(err)
		}
		// The leader has tried for its whole time. Another attempt would be cut short, and its outcome would be unknown.
		isHopeless := !tried.MayHaveEffect() && time.Since(began) >= transferTimeout
		if isHopeless || n.raft.backOff(ctx) != nil {
			return tried.Failure(fmt.Errorf("%s %w: %w: %w", nameOf(previous), errStillLeader, dict.ErrRetry, tried.Reason()))
		}
	}
}

// handOver transfers the leadership to any other voter, because this node is not fit to lead.
func (l *leader) handOver(ctx context.Context, why string) {
	l.logger.Warn("transferring the leadership", "reason", why)
	if err := l.transferTo(ctx, ""); err != nil {
		l.logger.Warn("leadership transfer failed", "err", err)
	}
}

// transferTo transfers the leadership to the server with this id, or to any voter if target is empty. It tries again for
// transferTimeout, because the successor may be starting or catching up. The error is peer.ErrNotDone if raft was never asked.
func (l *leader) transferTo(ctx context.Context, target string) error {
	if target == l.id {
		return nil // An earlier request has succeeded.
	}
	if target != "" && !l.raft.isVoter(target) {
		return refusedError{cause: "node " + nameOf(target) + " is not a voter"}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, transferTimeout, errors.New("request timed out"))
	defer cancel()

	// In an idle cluster, a node notices a failing disk or a broken link only at the next entry. So a named successor has to store one.
	if target != "" {
		err := l.commitEmpty(ctx)
		if errors.Is(err, peer.ErrNotDone) {
			return err
		}
		if err != nil {
			return fmt.Errorf("%w: %v", peer.ErrNotDone, err)
		}
	}
	required := l.raft.CommitIndex()
	var tried attempt.History
	for {
		successor, err := l.chooseSuccessor(ctx, target, required)
		switch {
		case err == nil:
			server := l.raft.server(successor)
			err = l.raft.await(ctx, l.raft.LeadershipTransferToServer(server.ID, server.Address))
		case target != "" && errors.Is(err, errUnfitToLead):
			return tried.Failure(fmt.Errorf("%w: %v", clustererr.ErrRefused, err))
		default:
			err = fmt.Errorf("%w: %v", peer.ErrNotDone, err)
		}
		if err == nil || l.raft.leaderID() != l.id {
			return nil
		}
		tried.Record(ctx, err)
		if l.raft.backOff(ctx) != nil {
			return tried.Failure(tried.Reason())
		}
	}
}

// chooseSuccessor returns target if it can be the leader. If target is empty, it returns the voter with the newest tables among
// those that can. A voter that is leaving is chosen only if there is no other.
func (l *leader) chooseSuccessor(ctx context.Context, target string, required uint64) (string, error) {
	candidates := []string{target}
	if target == "" {
		candidates = slices.DeleteFunc(l.raft.voters(), func(id string) bool { return id == l.id || l.isSilent(id) })
	}
	if len(candidates) == 0 {
		return "", errors.New("no other voter is reachable")
	}

	answers := l.examine(ctx, candidates)
	best := ""
	var objections []error
	for _, id := range candidates {
		if err := l.checkSuccessor(id, answers[id], required); err != nil {
			objections = append(objections, err)
		} else if best == "" || isBetterSuccessor(answers[id].value, answers[best].value) {
			best = id
		}
	}
	if best == "" {
		return "", errors.Join(objections...)
	}
	return best, nil
}

// examine asks servers for their status before the cluster comes to depend on them. They also test their disks for room, and learn
// the cluster id, which a successor must know.
func (l *leader) examine(ctx context.Context, ids []string) map[string]answer[peerStatus] {
	payload, _ := json.Marshal(notice{ // A notice always encodes.
		Cluster:   l.raft.disk.ClusterID(),
		CheckRoom: true,
	})
	return askAll[peerStatus](ctx, l.peers, ids, askStatus, payload)
}

// errUnfitToLead marks the objections to a successor that waiting a moment does not resolve.
var errUnfitToLead = errors.New("cannot become the leader")

// checkSuccessor returns why a voter cannot become the leader now. Its log must reach the index required.
func (l *leader) checkSuccessor(id string, a answer[peerStatus], required uint64) error {
	wrongTables := l.healthOf(id).wrongTables
	switch {
	case a.err != nil:
		return fmt.Errorf("%s is unreachable: %w", nameOf(id), a.err)
	case a.value.Disk != "":
		return fmt.Errorf("%s %w: %s", nameOf(id), errUnfitToLead, a.value.Disk)
	case wrongTables != "":
		return fmt.Errorf("%s %w: %s", nameOf(id), errUnfitToLead, wrongTables)
	case a.value.storedIndex() < required:
		return fmt.Errorf("%s has not caught up: its log ends at index %d, the leader's at %d", nameOf(id), a.value.storedIndex(), required)
	}
	return nil
}

func isBetterSuccessor(a, b peerStatus) bool {
	if a.Leaving != b.Leaving {
		return b.Leaving
	}
	return a.AppliedIndex > b.AppliedIndex
}
