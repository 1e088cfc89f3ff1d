package throttle

import (
	"sync"

	"postraft/dict/base/wait"
)

// A Backlog holds the lines that wait for a slow log, and counts those that do not fit. It never blocks, and is safe for concurrent use.
type Backlog[Line any] struct {
	MaxBytes int           // a line is dropped if those that are waiting have this size
	ReadyCh  chan struct{} // wakes the caller of Take; its capacity must be 1

	mu      sync.Mutex // guards the fields below
	lines   []Line
	sizes   []int // of each line, in bytes
	total   int   // of sizes
	dropped int   // since the last call of Take
}

// Add appends a line with a size in bytes, or counts it as dropped.
func (b *Backlog[Line]) Add(line Line, size int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.total >= b.MaxBytes {
		b.dropped++
		return
	}
	b.lines = append(b.lines, line)
	b.sizes = append(b.sizes, size)
	b.total += size
	wait.Wake(b.ReadyCh)
}

// CountDropped counts lines that were lost elsewhere.
func (b *Backlog[Line]) CountDropped(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropped += count
}

// Take removes up to limit lines, the oldest first. It also returns how many were dropped since the previous call.
func (b *Backlog[Line]) Take(limit int) (lines []Line, dropped int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	count := min(len(b.lines), limit)
	for _, size := range b.sizes[:count] {
		b.total -= size
	}
	lines = b.lines[:count]
	dropped = b.dropped
	b.lines = b.lines[count:]
	b.sizes = b.sizes[count:]
	b.dropped = 0
	if len(b.lines) > 0 {
		wait.Wake(b.ReadyCh)
	}
	return lines, dropped
}
