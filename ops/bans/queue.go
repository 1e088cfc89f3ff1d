package bans

import (
	"context"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/host/task"
)

const (
	// maxQueued bounds the memory of a Queue, and the time that saving it takes.
	maxQueued = 10_000

	// commitTimeout limits one attempt, which waits for a leader. After a failure, the next follows after retryPause.
	commitTimeout = 30 * time.Second
	retryPause    = 200 * time.Millisecond
)

// These are the effects that the warnings of a Queue report.
const (
	effectWaiting = "bans of this relay are not in effect yet"
	effectLost    = "queued bans of this relay were lost"
	effectUnsaved = "queued bans of this relay would not survive a restart"
)

// A CommitFunc makes one change. After an error of the kind api.Retry or api.UnknownOutcome, it is called with the same change again.
type CommitFunc func(ctx context.Context, change Change) (api.BanReply, error)

// A Queue commits changes one after the other. It is safe for concurrent use.
//
// Usually a caller waits for its change, and nothing is saved. Once a caller has stopped waiting, the queue has a backlog: it is kept
// in a file, further callers do not wait, and failures become warnings. The backlog ends when the queue is empty.
type Queue struct {
	file     backlogFile
	warnings *task.Warnings

	wakeCh    chan struct{} // tells Run that a change was added
	stoppedCh chan struct{} // closed when Run returns

	mu         sync.Mutex // guards the fields below, and the file
	requests   []*request // oldest first; the first one is being committed
	hasBacklog bool
}

type request struct {
	change Change

	// doneCh receives the outcome. It is nil if nobody waits for that, and is guarded by Queue.mu.
	doneCh chan outcome
}

type outcome struct {
	reply api.BanReply
	err   error
}

// OpenQueue returns a Queue with the backlog that an earlier one has left in the file at path. It commits nothing until Run is called.
func OpenQueue(path string, warnings *task.Warnings) *Queue {
	q := &Queue{
		file:      backlogFile(path),
		warnings:  warnings,
		wakeCh:    make(chan struct{}, 1),
		stoppedCh: make(chan struct{}),
	}
	changes, err := q.file.read()
	if err != nil {
		q.report(effectLost, api.Errorf(api.BadData, "%v", err).Advise("remove that file"))
	}
	markRepetitions(changes)
	for _, change := range changes {
		q.requests = append(q.requests, &request{change: change})
	}
	if len(changes) > 0 {
		q.keepBacklogLocked()
	}
	return q
}

// Submit adds a change, and waits for its outcome until ctx ends. If the change has not been made by then, or if the queue has a
// backlog, the reply says that it is queued.
func (q *Queue) Submit(ctx context.Context, change Change) (api.BanReply, error) {
	doneCh := make(chan outcome, 1)
	r := &request{change: change, doneCh: doneCh}
	hasBacklog, err := q.add(r)
	if err != nil {
		return api.BanReply{}, err
	}
	if !hasBacklog {
		select {
		case done := <-doneCh:
			return done.reply, done.err
		case <-ctx.Done():
		case <-q.stoppedCh:
		}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case done := <-doneCh:
		return done.reply, done.err
	default:
		r.doneCh = nil
		q.keepBacklogLocked()
		return api.BanReply{Queued: true}, nil
	}
}

func (q *Queue) add(r *request) (hasBacklog bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.requests) >= maxQueued {
		return false, api.Errorf(api.Retry, "%d bans already wait for the cluster", len(q.requests)).Advise("see: postraft status")
	}
	q.requests = append(q.requests, r)
	wait.Wake(q.wakeCh)
	return q.hasBacklog, nil
}

// Run commits the changes until ctx ends. It must be called only once.
func (q *Queue) Run(ctx context.Context, commit CommitFunc) {
	defer q.stop()
	for ctx.Err() == nil {
		change, ok := q.first()
		if !ok {
			select {
			case <-q.wakeCh:
			case <-ctx.Done():
			}
			continue
		}

		attemptCtx, cancel := context.WithTimeout(ctx, commitTimeout)
		reply, err := commit(attemptCtx, change)
		isInterrupted := err != nil && attemptCtx.Err() != nil
		cancel()
		if api.HasKind(err, api.UnknownOutcome) {
			q.markFirstRepeated()
		}
		if isInterrupted || api.HasKind(err, api.Retry) || api.HasKind(err, api.UnknownOutcome) {
			wait.Sleep(ctx, retryPause)
			continue
		}
		q.finishFirst(outcome{reply: reply, err: err})
	}
}

func (q *Queue) first() (change Change, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.requests) == 0 {
		return Change{}, false
	}
	return q.requests[0].change, true
}

func (q *Queue) markFirstRepeated() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requests[0].change.MayBeRepeated = true
}

// finishFirst removes the oldest request, and delivers its outcome.
func (q *Queue) finishFirst(done outcome) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.requests[0]
	q.requests[0] = nil
	q.requests = q.requests[1:]

	isAwaited := r.doneCh != nil
	switch {
	case isAwaited && done.err == nil:
		q.report(effectLost, nil)
	case !isAwaited && done.err != nil:
		// The text of the error may name a key, and warnings are logged.
		refusal := api.Errorf(api.Refused, "a change of table %s has failed with the error kind %s", r.change.Table, api.Classify(done.err).Kind)
		q.report(effectLost, refusal.Advise("to see the reason, run postraft ban with --dry-run"))
	}
	if q.hasBacklog && len(q.requests) == 0 {
		q.hasBacklog = false
		q.report(effectWaiting, nil)
		q.report(effectUnsaved, q.file.remove())
	} else if q.hasBacklog && q.file.markOldestDone() != nil {
		q.keepBacklogLocked() // This rewrites the file, or reports why that fails.
	}

	// The outcome comes last, so that its receiver finds the warnings up to date.
	if isAwaited {
		r.doneCh <- done
	}
}

// stop releases the callers that still wait, and saves what is left of a backlog.
func (q *Queue) stop() {
	close(q.stoppedCh)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasBacklog {
		q.keepBacklogLocked()
	}
}

// keepBacklogLocked starts or continues a backlog, and saves it.
func (q *Queue) keepBacklogLocked() {
	q.hasBacklog = true
	q.report(effectWaiting, api.Errorf(api.Retry, "they are queued until the cluster accepts changes"))

	changes := make([]Change, len(q.requests))
	for i, r := range q.requests {
		changes[i] = r.change
	}
	q.report(effectUnsaved, q.file.write(changes))
}

func (q *Queue) report(effect string, err error) {
	q.warnings.Report(task.Failure{Effect: effect}, err)
}
