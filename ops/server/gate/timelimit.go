package gate

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"postraft/ops/api"
)

// startTimeout applies Request.Timeout to the request's context. The caller must call stop when the request
// is finished. Only an operator can ask for no limit.
func (r *Request) startTimeout() (stop func()) {
	timeout := min(r.Timeout, api.MaxTimeout)
	if timeout <= 0 {
		if _, isLocal := r.localUser(); isLocal {
			return func() {}
		}
		timeout = api.MaxTimeout
	}

	r.timeLimit = newTimeLimit(r.Context(), r.Body, timeout)
	r.Request = r.WithContext(r.timeLimit)
	r.Body = r.timeLimit
	return r.timeLimit.stop
}

// A timeLimit limits how long the agent works on a request, without counting the time that it waits for the
// client to send the body. It serves as both the context and the body of the request: every read of the
// body pauses the countdown and then restarts it.
type timeLimit struct {
	context.Context
	cancel context.CancelCauseFunc

	body        io.ReadCloser
	lastReadErr error

	timeout  time.Duration
	timer    *time.Timer
	deadline atomic.Pointer[time.Time] // read by other goroutines
}

func newTimeLimit(parent context.Context, body io.ReadCloser, timeout time.Duration) *timeLimit {
	l := &timeLimit{body: body, timeout: timeout}
	l.Context, l.cancel = context.WithCancelCause(parent)
	l.deadline.Store(new(time.Now().Add(timeout)))
	l.timer = time.AfterFunc(timeout, func() {
		l.cancel(timeoutError{timeout: timeout})
	})
	return l
}

// Deadline implements context.Context. Unlike that of other contexts, the deadline moves.
func (l *timeLimit) Deadline() (time.Time, bool) {
	return *l.deadline.Load(), true
}

// Read implements io.Reader for the body.
func (l *timeLimit) Read(p []byte) (int, error) {
	l.timer.Stop()
	n, err := l.body.Read(p)
	l.lastReadErr = err
	l.deadline.Store(new(time.Now().Add(l.timeout)))
	l.timer.Reset(l.timeout)
	return n, err
}

// Close implements io.Closer for the body.
func (l *timeLimit) Close() error {
	return l.body.Close()
}

func (l *timeLimit) stop() {
	l.timer.Stop()
	l.cancel(nil)
}

// A timeoutError is the cause with which a timeLimit ends.
type timeoutError struct {
	timeout time.Duration
}

// Error implements error.
func (e timeoutError) Error() string {
	return "timed out after " + e.timeout.String()
}

// Is makes the error match context.DeadlineExceeded.
func (e timeoutError) Is(target error) bool {
	return target == context.DeadlineExceeded
}
