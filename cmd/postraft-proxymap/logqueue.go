package main

// The front end writes its log in the background. syslog and postlogd(8) can stall, and the same goroutines that have something to
// report also answer lookups and watch the agent.
//
// There are two queues. One has the messages, such as warnings. The other has the lines that the option -v logs for each request, of
// which there may be many thousands each second. Each queue has its own limit, and messages are written first, so a flood of requests
// neither displaces nor delays a warning.

import (
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"postraft/dict/base/throttle"
)

const (
	// These limit the text that waits for a slow log. Later lines are dropped, and their number is logged.
	maxMessageBytes = 256 << 10
	maxRequestBytes = 2 << 20 // about 30,000 usual lines

	// logFlushTimeout is how long an exiting front end waits for the log. master(8) cannot start the next one meanwhile.
	logFlushTimeout = 500 * time.Millisecond
)

// A queuedLog never blocks its callers. It is safe for concurrent use.
type queuedLog struct {
	write    func(level slog.Level, text string) // may block
	messages throttle.Backlog[logLine]
	requests throttle.Backlog[logLine]

	addedCh   chan struct{} // wakes the writer; its capacity is 1
	closedCh  chan struct{} // closed by close
	doneCh    chan struct{} // closed when the writer has finished
	isOverdue atomic.Bool   // close has no time left for request lines
}

// newQueuedLog returns a log that passes its lines to write. The caller must close it.
func newQueuedLog(write func(level slog.Level, text string)) *queuedLog {
	addedCh := make(chan struct{}, 1)
	l := &queuedLog{
		write:    write,
		messages: throttle.Backlog[logLine]{MaxBytes: maxMessageBytes, ReadyCh: addedCh},
		requests: throttle.Backlog[logLine]{MaxBytes: maxRequestBytes, ReadyCh: addedCh},
		addedCh:  addedCh,
		closedCh: make(chan struct{}),
		doneCh:   make(chan struct{}),
	}
	go l.run()
	return l
}

func (l *queuedLog) print(level slog.Level, text string) {
	l.messages.Add(logLine{level: level, text: text}, len(text))
}

func (l *queuedLog) printRequest(text string) {
	l.requests.Add(logLine{level: slog.LevelInfo, text: text}, len(text))
}

// PrintRequests logs the lines that the agent has sent, and counts those that it has dropped. It serves as master.Agent.RequestLog.
func (l *queuedLog) PrintRequests(lines []string, dropped int) {
	l.requests.CountDropped(dropped)
	for _, text := range lines {
		l.printRequest(text)
	}
}

// close waits for the remaining lines, but no longer than logFlushTimeout, because nothing can interrupt a blocked write. After half
// of that time it drops the request lines, so that a slow log can still report their number.
func (l *queuedLog) close() {
	close(l.closedCh)
	overdue := time.AfterFunc(logFlushTimeout/2, func() { l.isOverdue.Store(true) })
	defer overdue.Stop()
	select {
	case <-l.doneCh:
	case <-time.After(logFlushTimeout):
	}
}

// run is the writer: the only goroutine that calls l.write. It returns after close.
func (l *queuedLog) run() {
	defer close(l.doneCh)
	for {
		select {
		case <-l.addedCh:
			l.writeWaiting()
		case <-l.closedCh:
			l.writeWaiting()
			return
		}
	}
}

// writeWaiting writes both queues. It looks for new messages after each request line.
func (l *queuedLog) writeWaiting() {
	l.writeMessages()
	lines, dropped := l.requests.Take(math.MaxInt)
	for _, line := range lines {
		if l.isOverdue.Load() {
			dropped++
			continue
		}
		l.write(line.level, line.text)
		l.writeMessages()
	}
	if dropped > 0 {
		l.write(slog.LevelInfo, fmt.Sprintf("%d request lines were dropped, because the log did not keep up", dropped))
	}
}

func (l *queuedLog) writeMessages() {
	lines, dropped := l.messages.Take(math.MaxInt)
	for _, line := range lines {
		l.write(line.level, line.text)
	}
	if dropped > 0 {
		l.write(slog.LevelWarn, fmt.Sprintf("%d log lines were dropped, because the log did not keep up", dropped))
	}
}

type logLine struct {
	level slog.Level
	text  string
}
