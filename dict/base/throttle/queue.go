package throttle

import (
	"sync"
	"time"
)

// A Queue runs work that may block, such as writing to a log, on behalf of callers that must not wait. One goroutine runs the jobs in
// the order of their arrival. While it is blocked, jobs beyond a limit are dropped and counted. A Queue is safe for concurrent use.
type Queue struct {
	jobsCh chan func()
	doneCh chan struct{} // closed when the last job has run
	onLoss func(dropped int)

	mu       sync.Mutex // guards the fields below, and the closing of jobsCh
	dropped  int        // since the last call of onLoss
	isClosed bool
}

// NewQueue starts a Queue in which at most limit jobs wait. After a loss, its goroutine calls onLoss as soon as it has caught up.
// The caller must close the Queue.
func NewQueue(limit int, onLoss func(dropped int)) *Queue {
	q := &Queue{jobsCh: make(chan func(), limit), doneCh: make(chan struct{}), onLoss: onLoss}
	go q.run()
	return q
}

// Add never blocks. It drops the job if the Queue is full or closed.
func (q *Queue) Add(job func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed {
		return
	}
	select {
	case q.jobsCh <- job:
	default:
		q.dropped++
	}
}

// Close waits until the remaining jobs have run, but no longer than patience, because nothing can interrupt a blocked write. It
// must be called once.
func (q *Queue) Close(patience time.Duration) {
	q.mu.Lock()
	q.isClosed = true
	close(q.jobsCh)
	q.mu.Unlock()

	select {
	case <-q.doneCh:
	case <-time.After(patience):
	}
}

func (q *Queue) run() {
	defer close(q.doneCh)
	for job := range q.jobsCh {
		job()
		if dropped := q.takeLoss(); dropped > 0 {
			q.onLoss(dropped)
		}
	}
}

// takeLoss returns and resets the number of dropped jobs. It returns zero while jobs are waiting.
func (q *Queue) takeLoss() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.jobsCh) > 0 {
		return 0
	}
	dropped := q.dropped
	q.dropped = 0
	return dropped
}
