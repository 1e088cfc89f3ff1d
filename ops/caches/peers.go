package caches

// This file asks the other relays to forget addresses. A rejection of verify(8) exists only in the buffer of the relay that has sent the
// probe, so a deletion in the Raft log does not reach it. The request is a best effort, and is not repeated: a relay that misses it is
// usually down or cut off, and then forgets all its rejections anyway.

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
)

// forgetTimeout allows for a new connection to a distant relay.
const forgetTimeout = 2 * time.Second

// A forgetRequest is the question of cluster.TopicCaches. Nodes of different versions exchange it, so its JSON must not change.
type forgetRequest struct {
	Table  string   `json:"table"`
	Keys   [][]byte `json:"keys"`
	DryRun bool     `json:"dry_run,omitzero"` // only list the rejections
}

type forgetReply struct {
	WasRejected bool              `json:"was_rejected"`
	Rejections  map[string]string `json:"rejections,omitempty"` // the values by key; only after a dry run
}

func (r *forgetReply) add(other forgetReply) {
	r.WasRejected = r.WasRejected || other.WasRejected
	if r.Rejections == nil {
		r.Rejections = map[string]string{}
	}
	maps.Copy(r.Rejections, other.Rejections)
}

// Answer is the cluster.Handler for cluster.TopicCaches.
func (c *Caches) Answer(_ context.Context, _ string, question []byte) ([]byte, error) {
	var request forgetRequest
	if err := json.Unmarshal(question, &request); err != nil {
		return nil, fmt.Errorf("decode the addresses to forget: %w", err)
	}
	return json.Marshal(c.forgetHere(request))
}

func (c *Caches) forgetHere(request forgetRequest) forgetReply {
	if request.DryRun {
		rejections := c.buffer.Rejections(request.Table, request.Keys)
		return forgetReply{WasRejected: len(rejections) > 0, Rejections: rejections}
	}
	return forgetReply{WasRejected: c.buffer.ForgetAddresses(request.Table, request.Keys)}
}

// peers sends requests to the other nodes of the cluster, and owns the goroutines that do so.
type peers struct {
	node     *cluster.Node
	requests sync.WaitGroup

	mu       sync.Mutex // guards isClosed
	isClosed bool
}

type peerResult struct {
	name  string
	reply forgetReply
	err   error
}

// forget sends a request to all other nodes at once. It returns their merged replies, and the sorted names of those that have not answered.
//
// The requests continue after ctx has ended, because the deadline of "postmap -d" can be shorter than the way to a distant relay.
func (p *peers) forget(ctx context.Context, request forgetRequest) (merged forgetReply, unanswered []string) {
	servers := p.node.Servers()
	resultsCh := make(chan peerResult, len(servers))
	started := 0
	for _, server := range servers {
		if server.ID == p.node.ID() {
			continue
		}
		unanswered = append(unanswered, server.Name)
		if server.IsAlive && p.start(server, request, resultsCh) {
			started++
		}
	}

	for range started {
		select {
		case result := <-resultsCh:
			if result.err != nil {
				continue
			}
			merged.add(result.reply)
			unanswered = slices.DeleteFunc(unanswered, func(name string) bool { return name == result.name })
		case <-ctx.Done():
			return merged, unanswered
		}
	}
	return merged, unanswered
}

// start asks one node in the background. It returns false if the agent is stopping.
func (p *peers) start(server cluster.Server, request forgetRequest, resultsCh chan<- peerResult) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed {
		return false
	}
	p.requests.Go(func() {
		reply, err := p.ask(server.ID, request)
		resultsCh <- peerResult{name: server.Name, reply: reply, err: err}
	})
	return true
}

func (p *peers) ask(id string, request forgetRequest) (forgetReply, error) {
	question, err := json.Marshal(request)
	if err != nil {
		return forgetReply{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), forgetTimeout)
	defer cancel()
	answer, err := p.node.Ask(ctx, id, cluster.TopicCaches, question)
	if err != nil {
		return forgetReply{}, err
	}
	var reply forgetReply
	if err := json.Unmarshal(answer, &reply); err != nil {
		return forgetReply{}, err
	}
	return reply, nil
}

// close waits for the requests in progress, and prevents new ones.
func (p *peers) close() {
	p.mu.Lock()
	p.isClosed = true
	p.mu.Unlock()
	p.requests.Wait()
}
