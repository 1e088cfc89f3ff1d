package cluster

// This file has the methods with which other packages change the tables. They work on any node, whether it is the leader or not.
//
// Invariant: when a write returns without an error, the cluster has committed it and this node has applied it. So the caller's next lookup
// sees the change.
//
//  1. The node refuses a write at once if its own tables are wrong, or if the change would not fit into memory (checkWrite).
//  2. The write gets a deadline, unless its caller has set one.
//  3. The write waits in a queue, from which it goes to the leader (queueWrite, in write.go).

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/internal/writequeue"
	"postraft/dict"
	"postraft/fsm"
)

const (
	writeTimeout = 10 * time.Second // for writes whose caller sets no deadline
	opOverhead   = 64               // estimated memory of a waiting op, without key and value
)

// Write updates or deletes one entry. It returns the result once this node has applied the change. The caller may reuse the
// key and the value after Write has returned.
func (n *Node) Write(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	// The op may stay in a batch after a caller has given up, so it needs its own bytes.
	op.Key = bytes.Clone(op.Key)
	op.Value = bytes.Clone(op.Value)
	size := len(op.Table) + len(op.Key) + len(op.Value) + opOverhead
	return n.write(ctx, n.queue, &writequeue.Write{Ops: []fsm.Op{op}, Bytes: size})
}

// Apply sends a command to the leader. It returns the result once this node has applied the command.
func (n *Node) Apply(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return n.write(ctx, n.queue, &writequeue.Write{Command: c, Bytes: c.Size()})
}

// Barrier makes an empty write. When it returns nil, this node has applied every write that any node answered before the call.
func (n *Node) Barrier(ctx context.Context) error {
	_, err := n.write(ctx, n.queue, &writequeue.Write{})
	if errors.Is(err, dict.ErrUnknownOutcome) {
		return fmt.Errorf("%w: the leader did not respond in time", clustererr.ErrNoLeader)
	}
	return err
}

// IsCatchingUp reports whether this node has received entries from other nodes' writes that it has not applied yet. It is a cheap
// hint that a Barrier is worth its cost. It is false while this node's own writes are under way.
func (n *Node) IsCatchingUp() bool {
	queued, _ := n.queue.Load()
	queuedForCaches, _ := n.cacheQueue.Load()
	return queued+queuedForCaches == 0 && n.raft.LastIndex() > n.fsm.State().Index
}

// WriteWithin returns how long a write that begins now may take, for a client that waits no longer than limit. 0 means that the
// write should not be tried.
//
// While no write of this node succeeds, the limit counts from the beginning of the stall. Otherwise a client with a single thread and 100
// writes, such as postscreen(8), would be blocked for 100 times the limit.
func (n *Node) WriteWithin(limit time.Duration) time.Duration {
	if _, stalledSince := n.queue.Load(); !stalledSince.IsZero() {
		return max(0, limit-time.Since(stalledSince))
	}
	return limit
}

// write checks a write, queues it, and waits for its result.
func (n *Node) write(ctx context.Context, queue *writequeue.Queue, w *writequeue.Write) (fsm.Result, error) {
	if err := n.checkWrite(w); err != nil {
		return fsm.Result{}, err
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, writeTimeout)
		defer cancel()
	}
	w.Deadline, _ = ctx.Deadline()
	result, err := n.queueWrite(ctx, queue, w)
	if errors.Is(err, clustererr.ErrNoLeader) {
		// A node with a failing disk cannot become the leader, so that fault may explain why there is none.
		if diskErr := n.disk.Err(); diskErr != nil {
			err = fmt.Errorf("%w: %w", err, diskErr)
		}
	}
	return result, err
}

// checkWrite returns an error if the result of a write would come from wrong tables, or if the write would make the tables exceed
// their limit. Any node can check the limit, because all nodes have the same tables.
func (n *Node) checkWrite(w *writequeue.Write) error {
	if n.lookups.tables() == freshness.Diverged {
		return freshness.ErrDiverged
	}
	var body fsm.Body = &fsm.Write{Ops: w.Ops}
	if w.Command != nil {
		body = w.Command.Body
	}
	queued, _ := n.queue.Load()
	memory := n.TableMemory()
	if memory.Limit > 0 && !n.fsm.Fits(body, int64(queued), memory.Limit) {
		return &FullError{Memory: memory, Needed: n.fsm.Growth(body)}
	}
	return nil
}
