package sourcesync

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/peer"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A sync may take minutes, and a question between nodes only seconds. So the first question starts the sync, and further ones wait for it.
const (
	// awaitTimeout is how long one question waits, and therefore how often the caller learns the progress.
	awaitTimeout = 500 * time.Millisecond

	// callerTimeout ends a sync about which nobody asks any more.
	callerTimeout = 10 * time.Second

	// catchUpTimeout limits the wait for this node to have what the reader has committed.
	catchUpTimeout = 5 * time.Second
)

// errNotForwarded means that the reader has certainly not begun the sync.
var errNotForwarded = errors.New("the reader cannot be reached")

// A syncRequest has the options of a sync that a caller can choose.
type syncRequest struct {
	Table      string `json:"table"`
	DryRun     bool   `json:"dry_run,omitempty"`
	Force      bool   `json:"force,omitempty"`
	Merge      bool   `json:"merge,omitempty"`
	NewVersion bool   `json:"new_version,omitempty"`
}

func newSyncRequest(table string, opts tables.ImportOptions) syncRequest {
	return syncRequest{Table: table, DryRun: opts.DryRun, Force: opts.Force, Merge: opts.Merge, NewVersion: opts.NewVersion}
}

func (r syncRequest) options() tables.ImportOptions {
	return tables.ImportOptions{DryRun: r.DryRun, Force: r.Force, Merge: r.Merge, NewVersion: r.NewVersion}
}

// A syncStatus describes a forwarded sync. It is still running unless it has a Result or an Error.
type syncStatus struct {
	ID string `json:"id"`
	api.SyncLine
}

// forward lets the reader synchronize a table.
func (c *Coordinator) forward(ctx context.Context, reader cluster.Server, request syncRequest, rows *atomic.Int64) (service.Result, error) {
	answered, err := c.ask(ctx, reader.ID, question{Start: &request})
	if errors.Is(err, peer.ErrNotDone) || errors.Is(err, clustererr.ErrRefused) {
		return service.Result{}, errNotForwarded
	}
	for err == nil && answered.Sync.Result == nil && answered.Sync.Error == nil {
		rows.Store(answered.Sync.Rows)
		answered, err = c.ask(ctx, reader.ID, question{Await: answered.Sync.ID})
	}
	switch {
	case err != nil && request.DryRun:
		return service.Result{}, api.Errorf(api.Retry, "%s has stopped answering during the dry run: %v", reader.Name, err)
	case err != nil:
		return service.Result{}, api.Errorf(api.UnknownOutcome, "%s has stopped answering during the sync: %v", reader.Name, err).
			Advise("it is safe to run the command again")
	case answered.Sync.Error != nil:
		return service.Result{}, onNode(reader.Name, answered.Sync.Error)
	}

	var result service.Result
	result.Import = *answered.Sync.Result
	if answered.Sync.Review != nil {
		result.Review = *answered.Sync.Review
	}
	if preview := result.Review.Preview; preview != nil && preview.Refusal != nil {
		result.SetRefusal(onNode(reader.Name, preview.Refusal.AsError()))
	}
	if !request.DryRun {
		// The next lookup on this node should see the sync. If the wait fails, the sync has been committed all the same.
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		c.node.Barrier(ctx)
	}
	return result, nil
}

// startForwarded begins a sync for another node, and returns its id.
func (c *Coordinator) startForwarded(request syncRequest) string {
	return c.forwarded.start(func(ctx context.Context, rows *atomic.Int64) api.SyncLine {
		result, err := c.syncer.syncOnRequest(ctx, c.service, request.Table, request.options(), rows)
		if err != nil {
			return api.SyncLine{Error: api.ForOperator(err)}
		}
		return api.SyncLine{Result: new(result.ImportReport()), Review: &result.Review}
	})
}

// forwardedSyncs holds the syncs that this node runs for others. The zero value has none, and it is safe for concurrent use.
type forwardedSyncs struct {
	running sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	byID      map[string]*forwardedSync
	isStopped bool
}

type forwardedSync struct {
	cancel  context.CancelFunc
	expiry  *time.Timer // cancels and forgets the sync after callerTimeout
	rows    atomic.Int64
	doneCh  chan struct{}
	outcome api.SyncLine // valid once doneCh is closed
}

// start calls run in the background, unless the agent is stopping, and returns the id for await.
func (f *forwardedSyncs) start(run func(context.Context, *atomic.Int64) api.SyncLine) string {
	id := rand.Text()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isStopped {
		return id
	}

	ctx, cancel := context.WithCancel(context.Background())
	started := &forwardedSync{
		cancel: cancel,
		expiry: time.AfterFunc(callerTimeout, func() { f.forget(id) }),
		doneCh: make(chan struct{}),
	}
	if f.byID == nil {
		f.byID = map[string]*forwardedSync{}
	}
	f.byID[id] = started
	f.running.Go(func() {
		defer close(started.doneCh)
		started.outcome = run(ctx, &started.rows)
	})
	return id
}

// await returns the status of a sync when it has ended, or after awaitTimeout.
func (f *forwardedSyncs) await(ctx context.Context, id string) syncStatus {
	f.mu.Lock()
	awaited := f.byID[id]
	f.mu.Unlock()
	if awaited == nil {
		err := api.Errorf(api.UnknownOutcome, "the sync was interrupted").Advise("it is safe to run the command again")
		return syncStatus{ID: id, SyncLine: api.SyncLine{Error: err}}
	}

	awaited.expiry.Reset(callerTimeout)
	select {
	case <-awaited.doneCh:
		f.forget(id)
		return syncStatus{ID: id, SyncLine: awaited.outcome}
	case <-time.After(awaitTimeout):
	case <-ctx.Done():
	}
	return syncStatus{ID: id, SyncLine: api.SyncLine{Rows: awaited.rows.Load()}}
}

// forget cancels a sync if it is still running.
func (f *forwardedSyncs) forget(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetLocked(id)
}

func (f *forwardedSyncs) forgetLocked(id string) {
	if forgotten := f.byID[id]; forgotten != nil {
		forgotten.expiry.Stop()
		forgotten.cancel()
		delete(f.byID, id)
	}
}

// stop cancels all syncs, and waits for them.
func (f *forwardedSyncs) stop() {
	f.mu.Lock()
	f.isStopped = true
	for id := range f.byID {
		f.forgetLocked(id)
	}
	f.mu.Unlock()
	f.running.Wait()
}
