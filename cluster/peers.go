package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/clustererr"
	"postraft/cluster/gossip"
	"postraft/cluster/internal/attempt"
	"postraft/cluster/internal/membership"
	"postraft/cluster/peer"
)

const (
	askTimeout     = time.Second     // for one request to one node
	keyringTimeout = 5 * time.Second // the same for TopicKeyring, which may write a file
)

var errNotLeader = fmt.Errorf("%w: this node is not the leader", peer.ErrNotDone)

// peers knows the addresses of the other nodes, and sends them requests.
type peers struct {
	id           string // of this node
	raft         *raftNode
	members      *gossip.Members
	port         *peer.Port
	serveRequest peer.Handler // answers the requests that this node sends to itself
}

// address returns the address of a member, "" if it is not known. Gossip's address is preferred, because the one in the
// configuration may be outdated.
func (p *peers) address(id string) string {
	if m, alive := p.members.Member(id); alive || p.raft.Raft == nil { // raft may ask while it starts
		return m.Address
	}
	return membership.LastAddress(p.raft.server(id))
}

// ServerAddr implements raft.ServerAddressProvider.
//
// The address includes the server id that the other end must prove (package peer). A rebuilt host at the same address is
// another server, and must not receive the messages of the old one.
//
// After an error, raft uses the address in its configuration, which has no id, so that the message is not sent. That is what
// a node must do that cannot write: another one is elected then. Raft alone sends heartbeats even if the disk hangs, and would
// stay the leader and commit nothing (hashicorp/raft issue 503).
func (p *peers) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	address := p.address(string(id))
	if err := p.raft.disk.Err(); err != nil {
		return "", fmt.Errorf("cannot send a message to %s: %w", id, err)
	}
	if address == "" {
		return "", fmt.Errorf("cannot send a message to %s: %w", id, clustererr.ErrNoMember)
	}
	return raft.ServerAddress(address) + "#" + raft.ServerAddress(id), nil
}

// ask sends a request to the node at address, and decodes the JSON answer. If answer is nil, it is ignored. The other end
// must prove that it is the server id.
func (p *peers) ask(ctx context.Context, id, address string, kind byte, payload []byte, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(kind))
	defer cancel()
	var body []byte
	var err error
	if id == p.id && address == p.port.Address() {
		body, err = p.serveRequest(ctx, id, kind, payload)
	} else {
		body, err = p.port.Ask(ctx, address+"#"+id, kind, payload)
	}
	if _, ignored := answer.(*noContent); err != nil || answer == nil || ignored {
		return err
	}
	return json.Unmarshal(body, answer)
}

// noContent is the type of an answer that has no body.
type noContent struct{}

func timeoutOf(kind byte) time.Duration {
	switch kind {
	case byte(TopicKeyring):
		return keyringTimeout
	case askPledge:
		return pledgeTimeout
	}
	return askTimeout
}

// A liveness says whether the process of a member runs, as far as this node can tell.
type liveness int

const (
	answering liveness = iota + 1
	silent             // gossip still counts it as alive, so it may only be too busy to answer
	gone
)

func (p *peers) livenessOf(ctx context.Context, id string) liveness {
	_, isInGossip := p.members.Member(id)
	err := p.ask(ctx, id, p.address(id), askStatus, nil, nil)
	switch {
	case err == nil:
		return answering
	case isInGossip && !nodeIsGone(err):
		return silent
	default:
		return gone
	}
}

// isAlive reports whether the process of a member may be running.
func (p *peers) isAlive(ctx context.Context, id string) bool {
	return p.livenessOf(ctx, id) != gone
}

// zone returns the zone that a member has named last.
func (p *peers) zone(id string) string {
	m, _ := p.members.Member(id)
	return m.Zone
}

// mayVote returns the voters, and the servers that are alive and could be promoted.
func (p *peers) mayVote() []string {
	voters, size := p.raft.voters(), p.raft.fsm.State().Size()
	return slices.DeleteFunc(p.raft.serverIDs(), func(id string) bool {
		m, alive := p.members.Member(id)
		return !slices.Contains(voters, id) && (!alive || m.Nonvoter || m.TooSmallFor(size))
	})
}

func (p *peers) votersToKeep() int {
	members := map[string]int{}
	for _, id := range p.mayVote() {
		members[p.zone(id)]++
	}
	return membership.VotersForZones(p.raft.cfg.Voters, members)
}

// An answer is what a node has answered, or why it has not.
type answer[T any] struct {
	value T
	err   error
}

// askAll sends a request to each of the members with these server ids, and returns the answers by id.
func askAll[T any](ctx context.Context, p *peers, ids []string, kind byte, payload []byte) map[string]answer[T] {
	answers := make(map[string]answer[T], len(ids))
	var mu sync.Mutex // guards answers
	var asking sync.WaitGroup
	for _, id := range ids {
		asking.Go(func() {
			var a answer[T]
			a.err = p.ask(ctx, id, p.address(id), kind, payload, &a.value)
			mu.Lock()
			defer mu.Unlock()
			answers[id] = a
		})
	}
	asking.Wait()
	return answers
}

// askMembers asks those other servers and alive members that include accepts for their status.
func (p *peers) askMembers(ctx context.Context, include func(id string) bool) map[string]answer[peerStatus] {
	ids := slices.DeleteFunc(p.memberIDs(), func(id string) bool { return id == p.id || !include(id) })
	return askAll[peerStatus](ctx, p, ids, askStatus, nil)
}

// memberIDs returns the ids of the servers and of the alive members, sorted by name.
func (p *peers) memberIDs() []string {
	return p.raft.serverIDs(slices.Collect(maps.Keys(p.members.Alive()))...)
}

// answered returns the statuses of the members that have answered, by id.
func answered(results map[string]answer[peerStatus]) map[string]peerStatus {
	statuses := map[string]peerStatus{}
	for id, a := range results {
		if a.err == nil {
			statuses[id] = a.value
		}
	}
	return statuses
}

// excludes reports whether this node's configuration contains this node but not the one with the given id.
//
// If two nodes exclude each other, they belong to different clusters. In a single cluster this cannot happen: the node with
// the newer configuration finds the other one in it, unless that was removed.
func (p *peers) excludes(id string) bool { return p.raft.isServer(p.id) && !p.raft.isServer(id) }

// otherLedCluster returns the name of a member that belongs to another cluster with a leader, or "" if there is none.
func (p *peers) otherLedCluster(ctx context.Context) string {
	for id, s := range answered(p.askMembers(ctx, p.excludes)) {
		if s.Excludes && s.Led {
			return nameOf(id)
		}
	}
	return ""
}

// askLeader sends a request to the current leader, which may be this node. It gives up when the leader changes, because a
// leader that was stopped or cut off may leave the connection open.
func (p *peers) askLeader(ctx context.Context, kind byte, payload []byte) ([]byte, error) {
	id, address, leadership := p.raft.leader()
	switch id {
	case "":
		return nil, fmt.Errorf("%w: no leader is known", peer.ErrNotDone)
	case p.id:
		return p.serveRequest(ctx, p.id, kind, payload)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(leadership, func() { cancel(errors.New("the leader has changed")) })()
	return p.port.Ask(ctx, address, kind, payload)
}

// tryLeader makes one attempt to have the leader carry out a command, and records it. It sends nothing if ctx has ended.
func (p *peers) tryLeader(ctx context.Context, tried *attempt.History, kind byte, payload []byte) error {
	if ctx.Err() != nil {
		tried.Record(ctx, fmt.Errorf("%w: %w", peer.ErrNotDone, context.Cause(ctx)))
		return tried.Reason()
	}
	_, err := p.askLeader(ctx, kind, payload)
	tried.Record(ctx, err)
	return err
}
