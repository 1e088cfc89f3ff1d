// Package caches shares the caches of verify(8) and postscreen(8) between relays.
//
// These daemons must never wait for the cluster, so the proxymap server answers them from a local proxy.CacheBuffer. This package connects
// that buffer to a node:
//
//	replica.go     lets the buffer read the node's raft tables
//	forwarder.go   sends the buffered writes to the leader
//	deletions.go   removes the keys that an operator deletes
//	peers.go       asks the other relays to remove them too
//	unbuffered.go  gives the caches of other daemons, such as smtp(8), a short write deadline
package caches

import (
	"context"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/tables"
	"postraft/proxy"
)

const (
	// memoryShare limits the buffer of a small agent to this fraction of its memory.
	memoryShare = 16

	// maxFailureAge is how long the forwarding may fail in spite of a leader, before the status reports it.
	maxFailureAge = 10 * time.Second
)

// Caches owns the buffer of one relay. Its methods may be called from any goroutine.
type Caches struct {
	replica   *replica
	buffer    *proxy.CacheBuffer
	forwarder *forwarder
	peers     *peers
	useOf     UseFunc
}

// A UseFunc says what the Postfix instances of all relays do with a table.
type UseFunc func(ctx context.Context, table string) tables.TableUse

// New returns an empty buffer in front of the tables of a node. memory is that of the agent in bytes, or 0 if it is unknown.
func New(node *cluster.Node, useOf UseFunc, memory int64) *Caches {
	maxBytes := int64(proxy.DefaultCacheBufferBytes)
	if memory > 0 {
		maxBytes = min(maxBytes, memory/memoryShare)
	}
	committed := newReplica(node)
	buffer := proxy.NewCacheBuffer(committed, int(maxBytes))
	return &Caches{
		replica:   committed,
		buffer:    buffer,
		forwarder: newForwarder(node, buffer),
		peers:     &peers{node: node},
		useOf:     useOf,
	}
}

// Buffer returns the value for proxy.Config.Caches.
func (c *Caches) Buffer() *proxy.CacheBuffer {
	return c.buffer
}

// Run sends the buffered writes to the leader. When ctx ends, it briefly tries to send the rest, so the node should still be open then.
func (c *Caches) Run(ctx context.Context) {
	c.forwarder.run(ctx)
	c.peers.close()
}

// Warnings reports a buffer that does not drain although there is a leader. A missing leader has its own warning.
func (c *Caches) Warnings() []api.Warning {
	failure := c.forwarder.failure.Load()
	if failure == nil || time.Since(failure.since) < maxFailureAge || !c.forwarder.hasLeader() {
		return nil
	}
	return []api.Warning{{
		Kind:   api.WarnTables,
		Text:   "the buffered cache writes of verify(8) and postscreen(8) do not reach the other relays",
		Since:  failure.since,
		Cause:  failure.err.Error(),
		Advice: failure.advice(),
		Impact: api.ImpactNone,
	}}
}
