package caches

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/postfix/cachesettings"
	"postraft/proxy"
)

const (
	roundPause = 50 * time.Millisecond  // lets writes accumulate, so that a flood causes few commits
	retryPause = 500 * time.Millisecond // after a round that has failed

	// batchTimeout is short, because a batch that arrives late can overwrite newer values of other relays.
	batchTimeout = 2 * time.Second

	// stopTimeout is how long a stopping agent still sends batches.
	stopTimeout = 800 * time.Millisecond
)

// A forwarder sends the buffered cache writes of a relay to the leader, one batch at a time. It works in rounds:
//
//  1. After a partition or a batch with an unknown outcome, catch up with the leader. The buffer can then tell which of its writes other
//     relays have superseded.
//  2. Send a batch of deletions. They come first, because they pass even while the tables are full.
//  3. Create the missing tables.
//  4. Send a batch of updates.
type forwarder struct {
	node    *cluster.Node
	buffer  *proxy.CacheBuffer
	failure atomic.Pointer[failure] // nil unless the last round has failed in spite of a leader

	// Only the goroutine of run uses these fields.
	missing       map[string]bool // the tables to create
	hasLostBatch  bool            // the last batch may or may not have been committed
	outagesBefore uint64          // the node's count of outages when it last caught up
}

// A failure is a series of rounds that have failed.
type failure struct {
	since time.Time
	err   error // of the last round
}

func (f *failure) advice() string {
	if errors.Is(f.err, dict.ErrFull) {
		return "lower the --max-entries of the cache with postraft table set, or raise max_table_bytes on every node"
	}
	return "check the connection to the leader and the disks of the voters: postraft status --all"
}

func newForwarder(node *cluster.Node, buffer *proxy.CacheBuffer) *forwarder {
	return &forwarder{node: node, buffer: buffer, missing: map[string]bool{}}
}

// run works until ctx has ended, and the buffer has drained or stopTimeout has passed.
func (f *forwarder) run(ctx context.Context) {
	sending, stopSending := context.WithCancel(context.WithoutCancel(ctx))
	defer stopSending()
	context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, stopSending) })

	for {
		select {
		case <-f.buffer.Changed():
			f.drain(sending)
		case <-ctx.Done():
			f.drain(sending)
			return
		}
	}
}

// drain makes rounds until nothing is left to do, or ctx ends.
func (f *forwarder) drain(ctx context.Context) {
	defer f.failure.Store(nil)
	for ctx.Err() == nil && f.hasWork() {
		err := f.round(ctx)
		f.recordOutcome(err)
		if err != nil {
			wait.Sleep(ctx, retryPause)
		} else {
			wait.Sleep(ctx, roundPause)
		}
	}
}

func (f *forwarder) hasWork() bool {
	f.findMissingTables()
	return len(f.missing) > 0 || f.hasLostBatch || f.buffer.Counts().Waiting > 0
}

func (f *forwarder) round(ctx context.Context) error {
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	if err := f.send(ctx, fsm.OpDeleteIf, f.buffer.BeginDeletions()); err != nil {
		return err
	}
	if err := f.createMissingTables(ctx); err != nil {
		return err
	}
	return f.send(ctx, fsm.OpUpdate, f.buffer.BeginUpdates())
}

// catchUp commits an empty write, unless the node has been current all the time. Afterwards the node has all earlier writes of the cluster,
// and a lost batch cannot arrive any more.
func (f *forwarder) catchUp(ctx context.Context) error {
	outages := f.node.Outages()
	_, isStale := f.node.Outage()
	if !f.hasLostBatch && !isStale && outages == f.outagesBefore && f.hasLeader() {
		return nil
	}
	if _, err := f.apply(ctx, &fsm.Write{}); err != nil {
		return fmt.Errorf("catch up with the leader: %w", err)
	}
	f.outagesBefore = outages
	f.hasLostBatch = false
	f.buffer.Retry()
	return nil
}

// send commits a batch, and tells the buffer the outcome. If that is unknown, the next catchUp ends the batch.
func (f *forwarder) send(ctx context.Context, kind fsm.OpKind, batch []proxy.CacheWrite) error {
	if len(batch) == 0 {
		return nil
	}
	ops := make([]fsm.Op, len(batch))
	for i, write := range batch {
		ops[i] = fsm.Op{
			Kind:  kind,
			Way:   fsm.WayProxywrite,
			Table: write.Table,
			Key:   []byte(write.Key),
			Value: []byte(write.Value),
		}
	}

	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	result, err := f.apply(ctx, &fsm.Write{Ops: ops})
	switch {
	case errors.Is(err, dict.ErrFull): // The node has refused the batch without sending it.
		f.buffer.Retry()
		return dict.ErrFull
	case err != nil:
		f.hasLostBatch = true
		return fmt.Errorf("send them to the leader: %w", err)
	}

	if i := slices.Index(result.Ops, fsm.OpNoTable); i >= 0 {
		f.missing[batch[i].Table] = true
		f.buffer.Retry()
		return nil
	}
	f.buffer.Acknowledge()
	return nil
}

// findMissingTables notes which of the tables that daemons have used do not exist.
func (f *forwarder) findMissingTables() {
	for _, name := range f.buffer.TakeNeeded() {
		if _, exists := f.node.FSM().State().Table(name); !exists {
			f.missing[name] = true
		}
	}
}

func (f *forwarder) createMissingTables(ctx context.Context) error {
	for name := range f.missing {
		memory := f.node.TableMemory()
		settings := cachesettings.New(memory.Taken, memory.Limit)
		settings.WriteDeadline = dict.CacheWriteDeadline // This marks the table as Postfix's own, even if its limits are removed.
		_, err := f.apply(ctx, &fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings})
		if err != nil && !errors.Is(err, fsm.ErrExists) {
			return fmt.Errorf("create table %s: %w", name, err)
		}
		delete(f.missing, name)
	}
	return nil
}

// apply returns an error unless this node has applied the command.
func (f *forwarder) apply(ctx context.Context, command fsm.Body) (fsm.Result, error) {
	result, err := f.node.ApplyCache(ctx, command)
	if err != nil {
		return fsm.Result{}, err
	}
	return result, result.Err()
}

func (f *forwarder) recordOutcome(err error) {
	if err == nil || !f.hasLeader() {
		f.failure.Store(nil)
		return
	}
	since := time.Now()
	if previous := f.failure.Load(); previous != nil {
		since = previous.since
	}
	f.failure.Store(&failure{since: since, err: err})
}

func (f *forwarder) hasLeader() bool {
	return f.node.LeaderID() != ""
}
