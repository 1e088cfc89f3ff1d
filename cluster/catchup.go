package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"postraft/dict/base/wait"
)

// CatchUp waits until this node has applied every write that the leader had applied before the call, which includes all
// acknowledged writes. It fails when ctx ends.
//
// Unlike Barrier, CatchUp writes nothing, and concurrent calls share one request to the leader. It is therefore cheap enough for
// requests from unauthenticated clients. In exchange, it does not verify that the leader still has a quorum, so a leader that has
// just been deposed can make it return early.
func (n *Node) CatchUp(ctx context.Context) error {
	for {
		index, err := n.leaderIndex.since(ctx, time.Now())
		if err == nil {
			return n.fsm.WaitIndex(ctx, index)
		}
		if n.raft.backOff(ctx) != nil {
			return noLeaderError(err)
		}
	}
}

// A leaderIndex asks the leader for its applied index, with at most one request in flight.
type leaderIndex struct {
	peers *peers

	asking  wait.Lock // guards the fields below, and is held during a request
	askedAt time.Time // when the latest request was sent
	index   uint64    // the answer to that request
	err     error     // why that request has failed
}

// since returns the outcome of a request that was sent after the given time. It sends one unless another caller has.
func (l *leaderIndex) since(ctx context.Context, after time.Time) (uint64, error) {
	if err := l.asking.Acquire(ctx); err != nil {
		return 0, err
	}
	defer l.asking.Release()
	if !l.askedAt.After(after) {
		l.askedAt = time.Now()
		l.index, l.err = l.ask(ctx)
	}
	return l.index, l.err
}

func (l *leaderIndex) ask(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := l.peers.askLeader(ctx, askStatus, nil)
	if err != nil {
		return 0, err
	}
	var status peerStatus
	if err := json.Unmarshal(answer, &status); err != nil {
		return 0, fmt.Errorf("decode the status of the leader: %w", err)
	}
	// A leader lists the servers only after it has applied the first entry of its term, and with it all earlier ones.
	if len(status.Servers) == 0 {
		return 0, errNotLeader
	}
	return status.AppliedIndex, nil
}
