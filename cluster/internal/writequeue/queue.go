package writequeue

// Invariant: Queue.writes is in the order of arrival. The writes of the current batch come first and are Sent. All others are
// Waiting. Between two batches, no write is Sent.
//
// A caller calls Add, and then waits for Write.Ended or calls GiveUp. The one sender repeats three steps:
//
//  1. WaitForBatch waits until a batch is worth sending.
//  2. BeginBatch marks the oldest writes as Sent, and returns them as one command.
//  3. EndBatch takes the outcome of that command, and passes it to the writes.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

const (
	maxBatchBytes = 256 << 10 // only a batch of a single write may be larger
	maxQueueBytes = 64 << 20  // of all writes in the queue

	maxBatchWait    = 10 * time.Millisecond // how long a batch may wait for more writes
	minBatchTimeout = time.Second           // abandoning a batch costs the connection, so it is tried for at least this long
	probeTimeout    = 5 * time.Second       // how long an empty batch is tried
)

var (
	// ErrFull says that the queue has reached its memory limit.
	ErrFull = fmt.Errorf("too many writes are queued on this node: %w", dict.ErrRetry)

	// ErrNoTimeLeft says that the deadline of a write had passed before it was added. Callers shorten their deadlines while the
	// queue is stalled, which explains the text.
	ErrNoTimeLeft = errors.New("earlier writes timed out")
)

// A Queue holds the writes for which callers wait.
//
// The queue is stalled from when a write ends without an answer until a leader answers a batch again. To notice that moment, a
// stalled queue without writes makes empty batches, which are called probes.
type Queue struct {
	changed chan struct{} // makes WaitForBatch check again; capacity 1

	batchBegan time.Time // of the latest batch; only the sender uses it

	mu           sync.Mutex // guards the fields below
	writes       []*Write
	bytes        int       // sum of Write.Bytes
	batchLen     int       // how many writes the latest batch began with
	stalledSince time.Time // when the first unanswered write was added; zero if the queue is not stalled
}

// New returns an empty queue.
func New() *Queue {
	return &Queue{changed: make(chan struct{}, 1)}
}

// Add appends a write to the queue. After an error, the write is not queued and never happens.
func (q *Queue) Add(w *Write) error {
	w.added = time.Now()
	w.ended = make(chan struct{})

	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes+w.Bytes > maxQueueBytes {
		return ErrFull
	}
	if !w.added.Before(w.Deadline) {
		return ErrNoTimeLeft
	}
	q.writes = append(q.writes, w)
	q.bytes += w.Bytes
	if len(q.writes) == 1 || q.hasFullBatchLocked() {
		wait.Wake(q.changed)
	}
	return nil
}

// GiveUp takes a write out of the queue, and records the cause in its outcome. The write keeps its state, which tells whether it
// may still happen. GiveUp does nothing if the write has just ended.
func (q *Queue) GiveUp(w *Write, cause error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.writes, w)
	if i < 0 {
		return
	}
	q.writes = slices.Delete(q.writes, i, i+1)
	q.bytes -= w.Bytes
	w.outcome.Cause = cause
	q.markStalledLocked(w)
	wait.Wake(q.changed)
}

// Load returns the size of the writes in the queue, and since when it is stalled. That time is zero if it is not stalled.
func (q *Queue) Load() (bytes int, stalledSince time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes, q.stalledSince
}

// WaitForBatch returns nil when the next batch is due, and an error when ctx ends.
//
// Callers that were answered together often write again together. So WaitForBatch gives them time to fill the batch: twice as
// long as the previous batch took, up to maxBatchWait. After that time, a single write or a probe is enough.
func (q *Queue) WaitForBatch(ctx context.Context) error {
	timeout := time.After(2 * min(time.Since(q.batchBegan), maxBatchWait/2))
	timedOut := false
	for ctx.Err() == nil {
		q.mu.Lock()
		isFull := q.hasFullBatchLocked()
		hasWork := len(q.writes) > 0 || !q.stalledSince.IsZero()
		q.mu.Unlock()
		if isFull || (timedOut && hasWork) {
			break
		}
		select {
		case <-timeout:
			timedOut = true
		case <-q.changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// hasFullBatchLocked reports whether the next batch need not wait for more writes: it is as long as the previous one, or cannot grow.
func (q *Queue) hasFullBatchLocked() bool {
	if len(q.writes) == 0 {
		return false
	}
	return len(q.writes) >= q.batchLen || q.bytes >= maxBatchBytes || q.writes[0].Command != nil
}

// BeginBatch marks the oldest writes as Sent. It returns their command, and until when the command is worth trying.
func (q *Queue) BeginBatch() (command fsm.Command, deadline time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := q.nextBatchLocked()
	q.batchLen = len(batch)
	q.batchBegan = time.Now()
	if len(batch) == 0 {
		return fsm.Command{Body: &fsm.Write{}}, q.batchBegan.Add(probeTimeout)
	}

	var ops []fsm.Op
	deadline = q.batchBegan.Add(minBatchTimeout)
	for _, w := range batch {
		w.outcome.State = Sent
		w.firstOp = len(ops)
		ops = append(ops, w.Ops...)
		if w.Deadline.After(deadline) {
			deadline = w.Deadline
		}
	}
	if batch[0].Command != nil {
		return *batch[0].Command, deadline
	}
	return fsm.Command{Body: &fsm.Write{Ops: ops}}, deadline
}

// nextBatchLocked returns the oldest writes that can share one command. The oldest write is included whatever its size.
func (q *Queue) nextBatchLocked() []*Write {
	if len(q.writes) > 0 && q.writes[0].Command != nil {
		return q.writes[:1]
	}
	bytes := 0
	for i, w := range q.writes {
		bytes += w.Bytes
		if i > 0 && (w.Command != nil || bytes > maxBatchBytes) {
			return q.writes[:i]
		}
	}
	return q.writes
}

// EndBatch passes the outcome of the current batch to its writes. If the state is Waiting, they stay in the queue for the next
// batch. With any other state, they end.
func (q *Queue) EndBatch(o Outcome) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := q.currentBatchLocked()
	switch o.State {
	case Waiting:
		for _, w := range batch {
			w.outcome = o
		}
		return
	case Sent:
		if len(batch) > 0 {
			q.markStalledLocked(batch[0])
		}
	case Done, Refused:
		q.stalledSince = time.Time{}
	}
	for _, w := range batch {
		q.bytes -= w.Bytes
		w.end(o)
	}
	q.writes = slices.Delete(q.writes, 0, len(batch))
}

// currentBatchLocked returns the writes of the current batch whose callers have not given up.
func (q *Queue) currentBatchLocked() []*Write {
	for i, w := range q.writes {
		if w.outcome.State != Sent {
			return q.writes[:i]
		}
	}
	return q.writes
}

// markStalledLocked records that a write has ended without an answer.
func (q *Queue) markStalledLocked(unanswered *Write) {
	if q.stalledSince.IsZero() {
		q.stalledSince = unanswered.added
	}
}
