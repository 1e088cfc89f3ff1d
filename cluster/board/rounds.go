package board

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
)

// If every node exchanged records with every other, sixty relays would need thousands of exchanges for one change. So all records pass
// through the leader. In a round, a follower exchanges with the leader, and the leader with all followers. A node makes a round
//
//   - when it starts, when its board has changed, and when the leader has changed;
//   - as the leader, also when a node has come or gone, and every repairInterval.
//
// A new record thus reaches all nodes in two rounds: its author's, which changes the leader's board, and the leader's.

const (
	// repairInterval is the longest time between the leader's rounds. They repair the boards of nodes that were cut off.
	repairInterval = 10 * time.Second

	// memberPollInterval is how often the leader looks whether a node has come or gone.
	memberPollInterval = time.Second

	// roundPause is the shortest time between two rounds. It lets the changes of many nodes share one.
	roundPause = 100 * time.Millisecond
)

// A round describes the cluster at the time of a successful round.
type round struct {
	leaderID     string
	aliveServers int
	at           time.Time
}

// Run keeps the board equal to those of the other nodes, and saves it, until ctx ends.
func (b *Board) Run(ctx context.Context) {
	changedCh := b.Changed()
	isDue := true
	for ctx.Err() == nil {
		leaderChangedCh := b.node.LeaderChanged()
		select {
		case <-changedCh:
			changedCh = b.Changed()
			b.save()
			isDue = true
		default:
		}
		if isDue || b.isOutdated(b.lastRound.Load()) {
			isDue = b.makeRound(ctx) != nil // A round that has failed is repeated after the pause.
		}
		wait.Sleep(ctx, roundPause)
		if isDue {
			continue
		}

		var pollCh <-chan time.Time
		if !b.isFollower(b.lastRound.Load()) {
			pollCh = time.After(memberPollInterval)
		}
		select {
		case <-changedCh:
		case <-leaderChangedCh:
		case <-pollCh:
		case <-ctx.Done():
		}
	}
}

// isFollower reports whether this node has made a round as a follower. It then needs no timer, because the leader brings it all changes,
// and an election announces a new leader.
func (b *Board) isFollower(last *round) bool {
	return last.leaderID != b.node.ID()
}

// isOutdated reports whether another round is needed although this board has not changed.
func (b *Board) isOutdated(last *round) bool {
	if last.leaderID != b.node.LeaderID() {
		return true
	}
	if b.isFollower(last) {
		return false
	}
	return last.aliveServers != len(b.aliveServers()) || time.Since(last.at) >= repairInterval
}

// aliveServers returns the servers that are alive, sorted by name.
func (b *Board) aliveServers() []cluster.Server {
	return slices.DeleteFunc(b.node.Servers(), func(server cluster.Server) bool { return !server.IsAlive })
}

// makeRound makes this node's exchanges. If it succeeds, it sets b.lastRound.
func (b *Board) makeRound(ctx context.Context) error {
	servers := b.aliveServers()
	leader := slices.IndexFunc(servers, func(server cluster.Server) bool { return server.IsLeader })
	if leader < 0 || !slices.ContainsFunc(servers, b.isSelf) {
		b.lastRound.Store(nil)
		return errors.New("this node has no leader, or has not joined yet")
	}

	if b.isSelf(servers[leader]) {
		b.exchangeWithAll(ctx, servers)
	} else if err := b.exchange(ctx, servers[leader].ID); err != nil {
		return err
	}
	b.lastRound.Store(&round{
		leaderID:     servers[leader].ID,
		aliveServers: len(servers),
		at:           time.Now(),
	})
	b.markCurrent()
	return nil
}

// Broadcast saves the board, and exchanges with all servers that are alive, without waiting for a round or needing a leader. It is for a
// rare record that must be in effect everywhere when its author replies. A server that does not answer gets the record in a later round.
func (b *Board) Broadcast(ctx context.Context) {
	if b.path == "" {
		return
	}
	b.save()
	b.exchangeWithAll(ctx, b.aliveServers())
}

// exchangeWithAll exchanges with all other servers at once. It ignores failures, because a later round repairs them.
func (b *Board) exchangeWithAll(ctx context.Context, servers []cluster.Server) {
	var exchanges sync.WaitGroup
	for _, server := range servers {
		if !b.isSelf(server) {
			exchanges.Go(func() { b.exchange(ctx, server.ID) })
		}
	}
	exchanges.Wait()
}

// Leader returns the server id of the leader, through which all records pass. ok is false until this node has made a round under the
// present leader, because its board may lack records until then.
func (b *Board) Leader() (id string, ok bool) {
	last := b.lastRound.Load()
	if last == nil {
		return "", false
	}
	return last.leaderID, last.leaderID == b.node.LeaderID()
}

// WaitCurrent returns once this node has made its first round, or when ctx ends.
func (b *Board) WaitCurrent(ctx context.Context) {
	select {
	case <-b.currentCh:
	case <-ctx.Done():
	}
}
