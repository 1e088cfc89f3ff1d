package client

import (
	"context"
	"io"
	"sync"
	"time"
)

// A watchdog cancels a request when the agent has been silent for too long. It is paused while the
// client waits for its own caller, so that a slow producer or consumer does not cause a timeout.
type watchdog struct {
	timeout time.Duration
	timer   *time.Timer
	cancel  context.CancelCauseFunc
}

// startWatchdog returns a running watchdog and the context that it cancels, with the cause
// context.DeadlineExceeded. The caller must close the watchdog.
func startWatchdog(ctx context.Context, timeout time.Duration) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() {
		cancel(context.DeadlineExceeded)
	})
	return ctx, &watchdog{timeout: timeout, timer: timer, cancel: cancel}
}

func (w *watchdog) pause() {
	w.timer.Stop()
}

func (w *watchdog) restart() {
	w.timer.Reset(w.timeout)
}

func (w *watchdog) close() {
	w.timer.Stop()
	w.cancel(nil)
}

// An uploadReader reads the body of a request from the caller. The watchdog runs only between
// reads, which is while the agent is consuming the data.
type uploadReader struct {
	source   io.Reader
	watchdog *watchdog
}

// Read implements io.Reader.
func (r *uploadReader) Read(p []byte) (int, error) {
	r.watchdog.pause()
	defer r.watchdog.restart()
	return r.source.Read(p)
}

// A replyReader reads the body of a reply from the agent. The watchdog runs only during reads, not
// while the caller processes the data.
type replyReader struct {
	source   io.Reader
	watchdog *watchdog
	onBroken func() error // returns the error to report for a failed read
}

// Read implements io.Reader.
func (r *replyReader) Read(p []byte) (int, error) {
	r.watchdog.restart()
	n, err := r.source.Read(p)
	r.watchdog.pause()
	if err != nil && err != io.EOF {
		return n, r.onBroken()
	}
	return n, err
}

// A trackedBody is the body of one attempt to send a request. It records whether the transport has
// started to read it, which happens only after the agent has accepted the request.
type trackedBody struct {
	source io.Reader

	mu      sync.Mutex // guards the fields below; the transport reads from its own goroutine
	started bool
	sealed  bool
}

// Read implements io.Reader.
func (b *trackedBody) Read(p []byte) (int, error) {
	if !b.start() {
		return 0, io.ErrClosedPipe
	}
	return b.source.Read(p)
}

// Close implements io.Closer. It leaves the source open for the next attempt.
func (b *trackedBody) Close() error {
	return nil
}

// start marks the body as being sent. It returns false if seal has ruled that out.
func (b *trackedBody) start() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.sealed {
		b.started = true
	}
	return b.started
}

// seal reports whether sending has started. If it has not, it never will, so another attempt can
// safely use the source.
func (b *trackedBody) seal() (started bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sealed = true
	return b.started
}
