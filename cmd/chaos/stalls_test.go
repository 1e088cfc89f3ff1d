package chaos

import (
	"slices"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/wait"
)

const (
	stallTick     = 20 * time.Millisecond
	shortestStall = 200 * time.Millisecond
)

// A stallWatch knows when this process did not run for a while. An answer that arrives then may have been sent in time.
type stallWatch struct {
	mu      sync.Mutex // guards the fields below
	lastRun time.Time
	stalls  []outage
}

// watchStalls watches until the test ends, because the last requests are answered after the load has been told to stop.
func watchStalls(t *testing.T) *stallWatch {
	w := &stallWatch{lastRun: time.Now()}
	var watcher sync.WaitGroup
	t.Cleanup(watcher.Wait)
	watcher.Go(func() {
		for wait.Sleep(t.Context(), stallTick) {
			w.noteRun()
		}
	})
	return w
}

// noteRun records that the process runs now, and the stall that this may end.
func (w *stallWatch) noteRun() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.lastRun) > shortestStall {
		w.stalls = append(w.stalls, outage{from: w.lastRun, until: now.Add(time.Second)})
	}
	w.lastRun = now
}

// overlaps reports whether the process has stalled between from and until.
func (w *stallWatch) overlaps(from, until time.Time) bool {
	w.noteRun() // After a stall, the caller may well run before the watcher does.
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.stalls, func(stall outage) bool {
		return stall.from.Before(until) && stall.until.After(from)
	})
}

// TestStallWatch ensures that the first goroutine to run after a stall knows of it, and that the stall excuses no earlier request.
func TestStallWatch(t *testing.T) {
	began := time.Now().Add(-updateLimit)
	w := &stallWatch{lastRun: began}
	if !w.overlaps(began, time.Now()) {
		t.Error("the stall is unknown until the watcher has run")
	}
	if w.overlaps(began.Add(-updateLimit), began) {
		t.Error("the stall excuses a request that ended before it")
	}
}
