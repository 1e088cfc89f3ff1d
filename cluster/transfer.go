package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
)

const (
	transferCommandTimeout = 5 * time.Second // for Node.TransferLeader
	transferTimeout        = 3 * time.Second // for all attempts of one leader
)

// TransferLeader transfers the leadership to the voter with this name, or to any voter if name is empty.
func (n *Node) TransferLeader(ctx context.Context, name string) (err error) {
	to := ""
	if name != "" {
		if to, err = n.raft.serverNamed(name); err != nil {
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

// handOver transfers the leadership to any other voter, because this node is not fit to lead.
func (l *leader) handOver(ctx context.Context, why string) {
	l.logger.Warn("leadership is handed over", "reason", why)
	if err := l.transferTo(ctx, ""); err != nil {
		l.logger.Warn("leadership not handed over", "err", err)
	}
}

// transferTo transfers the leadership to the server with this id, or to any voter if id is empty. It tries again for
// transferTimeout, because the other server may be starting, or its log may lack entries.
func (l *leader) transferTo(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, transferTimeout, errors.New("no answer in time"))
	defer cancel()
	switch {
	case id == l.id:
		return nil // an earlier request has succeeded
	case id != "" && !l.raft.isVoter(id):
		return fmt.Errorf("%w: %s is not a voter", ErrRefused, nameOf(id))
	}
	for {
		next, err := l.successor(ctx, id)
		if err == nil {
			to := l.raft.server(next)
			err = l.raft.await(ctx, l.raft.LeadershipTransferToServer(to.ID, to.Address))
		}
		if err == nil || l.raft.leaderID() != l.id {
			return nil
		}
		if l.raft.backOff(ctx) != nil {
			return fmt.Errorf("hand over leadership: %w", err)
		}
	}
}

// successor returns id, or the voter with the newest tables if id is empty. The successor must answer: raft refuses all writes
// while it waits for one that does not. A voter that leaves is chosen only if there is no other.
func (l *leader) successor(ctx context.Context, id string) (next string, err error) {
	voters := slices.DeleteFunc(l.raft.voters(), func(other string) bool {
		return other == l.id || id != "" && other != id || id == "" && l.isSilent(other)
	})
	newest := uint64(0)
	for other, a := range askAll[peerStatus](ctx, l.peers, voters, askStatus, nil) {
		switch {
		case a.err != nil:
			err = errors.Join(err, fmt.Errorf("%s does not answer: %w", nameOf(other), a.err))
		case a.value.Leaving:
			next = cmp.Or(next, other)
		case a.value.AppliedIndex >= newest:
			next, newest = other, a.value.AppliedIndex
		}
	}
	if next == "" {
		return "", cmp.Or(err, errors.New("no other voter answers"))
	}
	return next, nil
}
