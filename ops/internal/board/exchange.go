package board

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/ops/internal/task"
)

const (
	// idleInterval is how often the leader compares its board with the others although nothing has changed. That repairs the boards of
	// nodes that were cut off.
	idleInterval = 10 * time.Second

	// roundPause lets the changes of many nodes share one round.
	roundPause = 100 * time.Millisecond

	// exchangeTimeout limits how long a node that does not answer delays the next round.
	exchangeTimeout = 3 * time.Second

	// maxMessageBytes limits the records in one message. The rest follows in the next, up to maxMessages in one exchange.
	maxMessageBytes = 2 << 20
	maxMessages     = 8
)

// A message is a question or an answer in an exchange. The first one has only the digest, which usually settles the matter.
type message struct {
	Digest  string         `json:"digest"`            // of the sender's board
	Has     map[key]uint64 `json:"has,omitzero"`      // the serial number of each of its records
	Records []record       `json:"records,omitempty"` // that the receiver lacks
}

// summary returns the message that describes this board.
func (b *Board) summary() message {
	summary := message{Has: map[key]uint64{}}
	hash := sha256.New()
	for _, r := range b.current() {
		summary.Has[r.key()] = r.Serial
		fmt.Fprintln(hash, r.key(), r.Serial)
	}
	summary.Digest = fmt.Sprintf("%x", hash.Sum(nil)[:8])
	return summary
}

// reply takes the records of a message, and returns the message that answers it.
func (b *Board) reply(received message) message {
	b.merge(received.Records)
	reply := b.summary()
	if reply.Digest == received.Digest {
		return message{Digest: reply.Digest}
	}
	if received.Has == nil {
		return reply
	}
	size := 0
	for _, r := range b.current() {
		if r.Serial > received.Has[r.key()] && size < maxMessageBytes {
			reply.Records = append(reply.Records, r)
			size += len(r.Content)
		}
	}
	return reply
}

// Answer is the cluster.Handler for cluster.TopicBoard.
func (b *Board) Answer(_ context.Context, _ string, question []byte) ([]byte, error) {
	var received message
	if err := json.Unmarshal(question, &received); err != nil {
		return nil, fmt.Errorf("decode the records of another node: %w", err)
	}
	return json.Marshal(b.reply(received))
}

// exchange gives this board and that of a server the newest records of both.
func (b *Board) exchange(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	sent := message{Digest: b.summary().Digest}
	// The digests keep differing while the two nodes know different servers.
	for range maxMessages {
		question, err := json.Marshal(sent)
		if err != nil {
			return err
		}
		answer, err := b.node.Ask(ctx, id, cluster.TopicBoard, question)
		if err != nil {
			return err
		}
		var received message
		if err := json.Unmarshal(answer, &received); err != nil {
			return err
		}
		sent = b.reply(received)
		if sent.Digest == received.Digest {
			break
		}
	}
	return nil
}

// Run keeps the board equal to those of the other nodes until ctx ends.
func (b *Board) Run(ctx context.Context) {
	var last round
	changedCh := b.Changed()
	for ctx.Err() == nil {
		select {
		case <-changedCh:
			changedCh = b.Changed()
			b.save()
			last = round{}
		default:
		}
		leaderChangedCh := b.node.LeaderChanged()
		last = b.nextRound(ctx, last)
		task.Sleep(ctx, roundPause)
		if b.isPassive(last) {
			select {
			case <-changedCh:
			case <-leaderChangedCh:
			case <-ctx.Done():
			}
		}
	}
}

// isPassive reports whether this node has nothing to do after a round, until its board or the leader changes. A leader tells its followers
// of changes. Another hub may be replaced without an election, so its followers look for themselves.
func (b *Board) isPassive(last round) bool {
	return last.hub.IsLeader && !b.isSelf(last.hub)
}

// A round records a successful exchange. The zero value makes the next one due.
type round struct {
	leader  string // server id
	hub     cluster.Server
	servers int // how many were alive
	at      time.Time
}

// nextRound makes the exchanges that are due, and returns the newest successful round.
func (b *Board) nextRound(ctx context.Context, last round) round {
	servers := slices.DeleteFunc(b.node.Servers(), func(server cluster.Server) bool { return !server.IsAlive })
	position := slices.IndexFunc(servers, isLeader)
	if position < 0 || !slices.ContainsFunc(servers, b.isSelf) {
		b.lastRound.Store(nil)
		return round{}
	}
	leader := servers[position]
	this := round{leader: leader.ID, servers: len(servers), at: time.Now()}

	if last.leader == this.leader && (b.isPassive(last) || last.servers == this.servers && time.Since(last.at) < idleInterval) {
		return last
	}
	hub, err := b.exchangeThroughHub(ctx, leader, servers)
	if err != nil {
		return round{}
	}
	this.hub = hub
	b.lastRound.Store(&this)
	b.markCurrent()
	return this
}

func isLeader(server cluster.Server) bool {
	return server.IsLeader
}

// exchangeThroughHub exchanges with the hub, or as the hub with all servers. Nodes of earlier releases refuse an exchange.
func (b *Board) exchangeThroughHub(ctx context.Context, leader cluster.Server, servers []cluster.Server) (cluster.Server, error) {
	for _, hub := range append([]cluster.Server{leader}, slices.DeleteFunc(slices.Clone(servers), isLeader)...) {
		if b.isSelf(hub) {
			b.exchangeWithAll(ctx, servers)
			return hub, nil
		}
		if err := b.exchange(ctx, hub.ID); !errors.Is(err, cluster.ErrRefused) {
			return hub, err
		}
	}
	return cluster.Server{}, errors.New("this node is not a server")
}

// Hub returns the server through which the records pass. ok is false unless this board has been compared with the hub's, or as the hub
// with all others, since the present leader was elected.
func (b *Board) Hub() (hub cluster.Server, ok bool) {
	last := b.lastRound.Load()
	if last == nil {
		return cluster.Server{}, false
	}
	return last.hub, last.leader == b.node.LeaderID()
}

// exchangeWithAll ignores failures, because the next round tries again.
func (b *Board) exchangeWithAll(ctx context.Context, servers []cluster.Server) {
	var exchanges sync.WaitGroup
	for _, server := range slices.DeleteFunc(servers, b.isSelf) {
		exchanges.Go(func() { b.exchange(ctx, server.ID) })
	}
	exchanges.Wait()
}

// WaitCurrent returns once the board has been compared with the hub's since it was opened, or when ctx ends.
func (b *Board) WaitCurrent(ctx context.Context) {
	select {
	case <-b.currentCh:
	case <-ctx.Done():
	}
}
