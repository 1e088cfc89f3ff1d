package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

const (
	maxBatchBytes = 256 << 10             // only a batch of a single write may be larger
	maxQueueBytes = 64 << 20              // of all writes in the queue
	maxBatchWait  = 10 * time.Millisecond // how long a batch may wait for more writes
	minBatchTime  = time.Second           // how long a batch is tried at least: to give it up costs the connection
	probeTime     = 5 * time.Second       // how long an empty batch is tried
)

// A write is one caller's change: a command, one op, or nothing at all.
type write struct {
	command  *fsm.Command // is a batch of its own
	ops      []fsm.Op
	bytes    int
	began    time.Time
	deadline time.Time

	outcome               // guarded by writeQueue.mu
	firstOp int           // where ops are in the batch
	ended   chan struct{} // closed when outcome is final
}

// A writeQueue holds the writes for which callers wait, and makes batches of them. One batch is under way at a time.
//
// Callers that were answered together often write again together. So a batch begins when as many writes wait as the last batch
// had, or after twice the time that the last batch took.
//
// The queue is stalled from when a write fails until a leader answers again. To find that out, a stalled queue makes empty batches.
type writeQueue struct {
	wake chan struct{} // makes waitForBatch look again; capacity 1

	mu           sync.Mutex // guards the fields below
	writes       []*write   // oldest first; those of the batch are writeSent, the others writeWaiting
	bytes        int        // of writes
	batchLen     int        // how many writes the latest batch had
	batchBegan   time.Time
	stalledSince time.Time // when the write began that failed first; zero if the queue is not stalled
}

// do queues a write and waits for its outcome. When ctx ends or closed is closed, do gives the write up.
func (q *writeQueue) do(ctx context.Context, closed <-chan struct{}, w *write) (fsm.Result, error) {
	w.began, w.ended = time.Now(), make(chan struct{})
	if err := q.add(w); err != nil {
		return fsm.Result{}, err
	}
	select {
	case <-w.ended:
	case <-ctx.Done():
		q.giveUp(w, context.Cause(ctx))
	case <-closed:
		q.giveUp(w, ErrClosed)
	}
	return w.result, w.err()
}

func (q *writeQueue) add(w *write) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.bytes+w.bytes > maxQueueBytes:
		return fmt.Errorf("too many writes are queued on this node: %w", dict.ErrRetry)
	case !w.began.Before(w.deadline): // see Node.WriteWithin
		return fmt.Errorf("%w: earlier writes timed out", ErrNoLeader)
	}
	q.writes, q.bytes = append(q.writes, w), q.bytes+w.bytes
	if len(q.writes) == 1 || q.isFullLocked() {
		q.wakeSender()
	}
	return nil
}

func (q *writeQueue) wakeSender() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// giveUp takes a write out of the queue in the state that it has, unless it has just ended.
func (q *writeQueue) giveUp(w *write, cause error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.writes, w); i >= 0 {
		q.writes, q.bytes = slices.Delete(q.writes, i, i+1), q.bytes-w.bytes
		w.cause, q.stalledSince = cause, cmp.Or(q.stalledSince, w.began)
		q.wakeSender()
	}
}

// load returns the size of the writes in the queue, and since when it is stalled.
func (q *writeQueue) load() (bytes int, stalledSince time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes, q.stalledSince
}

// isFullLocked reports whether the next batch need not wait for more writes.
func (q *writeQueue) isFullLocked() bool {
	return len(q.writes) > 0 && (len(q.writes) >= q.batchLen || q.bytes >= maxBatchBytes || q.writes[0].command != nil)
}

// waitForBatch returns nil when the next batch is due.
func (q *writeQueue) waitForBatch(ctx context.Context) error {
	timeout := time.After(2 * min(time.Since(q.batchBegan), maxBatchWait/2))
	for waited := false; ctx.Err() == nil; {
		q.mu.Lock()
		due := q.isFullLocked() || waited && (len(q.writes) > 0 || !q.stalledSince.IsZero())
		q.mu.Unlock()
		if due {
			break
		}
		select {
		case <-timeout:
			waited = true
		case <-q.wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// beginBatch marks the oldest writes as sent. It returns their command, and until when the command is worth trying.
func (q *writeQueue) beginBatch() (command fsm.Command, deadline time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.batchLen, q.batchBegan = 0, time.Now()
	batch, bytes, timeout := &fsm.Write{}, 0, minBatchTime
	for i, w := range q.writes {
		if bytes += w.bytes; i > 0 && (w.command != nil || q.writes[0].command != nil || bytes > maxBatchBytes) {
			break
		}
		w.state, w.firstOp = writeSent, len(batch.Ops)
		batch.Ops, timeout = append(batch.Ops, w.ops...), max(timeout, w.deadline.Sub(q.batchBegan))
		q.batchLen++
	}
	command.Body = batch
	if q.batchLen == 0 {
		timeout = probeTime
	} else if q.writes[0].command != nil {
		command = *q.writes[0].command
	}
	return command, q.batchBegan.Add(timeout)
}

// endBatch gives the writes of the batch their outcome. With writeWaiting they stay in the queue, else their callers return.
func (q *writeQueue) endBatch(o outcome) {
	q.mu.Lock()
	defer q.mu.Unlock()
	ended := 0
	for _, w := range q.writes {
		if w.state != writeSent {
			break
		}
		if w.outcome = o; o.state == writeWaiting {
			continue
		}
		if o.state == writeDone && w.command == nil && o.result.Status == fsm.Applied {
			w.result.Ops = o.result.Ops[w.firstOp:][:len(w.ops)]
		}
		ended, q.bytes = ended+1, q.bytes-w.bytes
		close(w.ended)
	}
	if o.state == writeDone || o.state == writeRefused {
		q.stalledSince = time.Time{}
	} else if ended > 0 {
		q.stalledSince = cmp.Or(q.stalledSince, q.writes[0].began)
	}
	q.writes = slices.Delete(q.writes, 0, ended)
}
