package master

// With the option -v in master.cf, each request of a service gets a line in the mail log. The agent answers the requests, but only the
// front end, the process that master(8) has started, can write to that log. So the agent sends it the lines.
//
// There may be many thousands each second. They must not crowd out the other messages on the link, such as a request for a connection
// to Postfix's own proxymap(8), because mail depends on those. So the lines wait in a queue of their own, which is sent last.

import (
	"sync"
	"time"

	"postraft/dict/wait"
)

const (
	// maxRequestBytes limits the text that waits for a front end. It is enough for about 30,000 usual lines.
	maxRequestBytes = 2 << 20

	// maxRequestsPerMessage keeps messages small, because an urgent one has to wait for the one that is being sent.
	maxRequestsPerMessage = 64
)

// LogRequest writes a line about a request to the log of the front end's Postfix. It never blocks. If the front end does not keep up,
// the line is dropped and counted. The caller must first check that the Hello has Verbose.
func (f *FrontEnd) LogRequest(line string) {
	f.requests.add(line)
}

// sendRequests sends the oldest lines in one message.
func (f *FrontEnd) sendRequests() {
	m := f.requests.take()
	if m == nil {
		return
	}
	if err := f.link.sendBefore(time.Time{}, m, nil); err != nil {
		f.requests.countDropped(len(m.Requests) + m.DroppedRequests)
	}
}

// A requestQueue holds lines until they are sent. It is safe for concurrent use.
type requestQueue struct {
	readyCh chan struct{} // has an element if there may be something to take; its capacity is 1

	mu      sync.Mutex // guards the fields below
	lines   []string
	size    int // of lines, in bytes
	dropped int // since the last call of take
}

func newRequestQueue() *requestQueue {
	return &requestQueue{readyCh: make(chan struct{}, 1)}
}

// add appends a line, or counts it as dropped if the queue is full.
func (q *requestQueue) add(line string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size >= maxRequestBytes {
		q.dropped++
		return
	}
	q.lines = append(q.lines, line)
	q.size += len(line)
	wait.Wake(q.readyCh)
}

// take removes the oldest lines, and returns the message that carries them. It returns nil if the queue is empty.
func (q *requestQueue) take() *message {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		return nil
	}
	count := min(len(q.lines), maxRequestsPerMessage)
	m := &message{Requests: q.lines[:count], DroppedRequests: q.dropped}
	q.lines = q.lines[count:]
	q.dropped = 0
	for _, line := range m.Requests {
		q.size -= len(line)
	}
	if len(q.lines) > 0 {
		wait.Wake(q.readyCh)
	}
	return m
}

// countDropped counts lines that were taken, but could not be sent.
func (q *requestQueue) countDropped(count int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropped += count
}

// unsent returns the number of lines of which the front end has not been told.
func (q *requestQueue) unsent() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.lines) + q.dropped
}
