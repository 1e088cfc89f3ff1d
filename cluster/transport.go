package cluster

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/logbridge"
	"postraft/dict/base/wait"
)

// transport is raft's TCP transport. This node can also use it to send requests to its own raft. The workarounds for faults
// of raft are in raft_workarounds.go.
type transport struct {
	*raft.NetworkTransport
	raft     *raftNode
	requests chan raft.RPC                 // to this node's raft, from other nodes and from sendToRaft
	turns    chan struct{}                 // has an element for each large message under way; see bulkTurns
	changing atomic.Pointer[addressChange] // the latest change of an address; nil before the first
	received atomic.Uint64                 // counts the entries and the bytes of snapshots that have arrived

	// incomingLock is held while a request of another node is passed to raft. Any other holder keeps those requests waiting.
	incomingLock wait.Lock
}

// Raft finds this by type assertion. Without it, a node that returns from a partition would depose a healthy leader.
var _ raft.WithPreVote = (*transport)(nil)

func newTransport(r *raftNode, peers *peers) *transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                peers.port.RaftStream(),
		MaxPool:               3,
		Timeout:               10 * time.Second,
		Logger:                logbridge.RaftTransport(r.logger),
		MaxRPCsInFlight:       maxRPCsInFlight,
		ServerAddressProvider: peers,
	})
	return &transport{
		NetworkTransport: network,
		raft:             r,
		requests:         make(chan raft.RPC),
		turns:            make(chan struct{}, bulkTurns),
		incomingLock:     wait.NewLock(),
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// forwardRequests passes the requests of other nodes to raft until the node ends.
func (t *transport) forwardRequests() {
	for t.raft.ctx.Err() == nil {
		select {
		case r := <-t.NetworkTransport.Consumer():
			if err := t.incomingLock.Acquire(t.raft.ctx); err != nil {
				return
			}
			t.forward(r)
			t.incomingLock.Release()
		case <-t.raft.ctx.Done():
		}
	}
}

// sendToRaft sends a request to this node's raft. It does not wait for the response.
func (t *transport) sendToRaft(request any) {
	t.forward(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
}

// forward passes a request to raft, by way of the workarounds.
func (t *transport) forward(r raft.RPC) {
	switch m := r.Command.(type) {
	case *raft.InstallSnapshotRequest:
		r.Reader = countingReader{Reader: r.Reader, count: &t.received}
		t.installSnapshot(r, m)
		return
	case *raft.AppendEntriesRequest:
		t.received.Add(uint64(len(m.Entries)))
		limitCommit(m)
		t.acceptAfterSnapshot(m)
	case *raft.RequestPreVoteRequest:
		t.admitCandidate(&m.RPCHeader, consensus.Position{Index: m.LastLogIndex, Term: m.LastLogTerm})
	case *raft.RequestVoteRequest:
		t.admitCandidate(&m.RPCHeader, consensus.Position{Index: m.LastLogIndex, Term: m.LastLogTerm})
	}
	t.pass(r)
}

func (t *transport) pass(r raft.RPC) {
	select {
	case t.requests <- r:
	case <-t.raft.ctx.Done():
	}
}

// A countingReader adds the number of bytes that it reads to a counter.
type countingReader struct {
	io.Reader
	count *atomic.Uint64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.count.Add(uint64(n))
	return n, err
}
