// Package throttle keeps a lasting fault from flooding the log or taking the processor: it drops repeated warnings, and pauses
// when a connection cannot be accepted. It also keeps a blocked log from stopping its writers.
package throttle

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"
)

// interval is how long the same warning is not logged again.
const interval = time.Minute

// A Throttle knows the warnings of the last minute. Its methods may be called from any goroutine.
type Throttle struct {
	maxCauses int

	mu         sync.Mutex
	lastWarned map[string]time.Time // by cause
}

// New returns a Throttle that allows so many different warnings in a minute.
func New(maxCauses int) *Throttle {
	return &Throttle{maxCauses: maxCauses, lastWarned: map[string]time.Time{}}
}

// Allow reports whether a warning with this cause may be logged now.
func (t *Throttle) Allow(cause string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if last, ok := t.lastWarned[cause]; ok && now.Sub(last) < interval {
		return false
	}
	if len(t.lastWarned) >= t.maxCauses {
		maps.DeleteFunc(t.lastWarned, func(_ string, last time.Time) bool { return now.Sub(last) >= interval })
	}
	if len(t.lastWarned) >= t.maxCauses {
		return false
	}
	t.lastWarned[cause] = now
	return true
}

// Logger returns a logger that drops a repeated warning or error. The cause is the message with the attribute of this key.
func (t *Throttle) Logger(to *slog.Logger, key string) *slog.Logger {
	return slog.New(handler{to.Handler(), t, key})
}

type handler struct {
	slog.Handler
	throttle *Throttle
	key      string
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	cause := r.Message
	for a := range r.Attrs {
		if a.Key == h.key {
			cause += a.Value.String()
		}
	}
	if r.Level >= slog.LevelWarn && !h.throttle.Allow(cause) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.throttle, h.key}
}
