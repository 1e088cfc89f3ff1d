package main

// The front end logs like a Postfix daemon, but in the background. syslog and postlogd(8) can stall, and the same goroutines that
// have something to report also answer lookups and watch the agent.

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/dict/throttle"
	"postraft/proxy/master"
)

const (
	// maxWaitingLines is how many lines wait for a log that is blocked. Later ones are dropped.
	maxWaitingLines = 256

	// logFlushTimeout is how long an exiting front end waits for such a log. master(8) cannot start the next one meanwhile.
	logFlushTimeout = 500 * time.Millisecond
)

// newLog returns a log with the format and the destination of the Postfix daemons.
func newLog(env master.Environment, opts master.Options) *master.Log {
	log := &master.Log{Tag: env.LogTag, Process: master.Program, PID: os.Getpid(), PostlogHost: env.PostlogHost}
	if opts.Program != "" {
		log.Process = opts.Process()
	}
	if tag, ok := opts.Parameter("syslog_name"); ok && tag != "" && !strings.Contains(tag, "$") {
		log.Tag = tag
	}
	if env.PostlogPath != "" { // relative to queue_directory, which is also the root directory in a chroot
		log.PostlogPath = filepath.Join("public", filepath.Base(env.PostlogPath))
	}
	log.Open()
	return log
}

// A queuedLog never blocks its callers.
type queuedLog struct {
	write func(level slog.Level, text string) // may block
	queue *throttle.Queue
}

// newQueuedLog returns a log that passes its lines to write. The caller must close it.
func newQueuedLog(write func(level slog.Level, text string)) *queuedLog {
	reportLoss := func(dropped int) {
		write(slog.LevelWarn, fmt.Sprintf("%d log lines were dropped, because the log did not keep up", dropped))
	}
	return &queuedLog{write: write, queue: throttle.NewQueue(maxWaitingLines, reportLoss)}
}

func (l *queuedLog) print(level slog.Level, text string) {
	l.queue.Add(func() { l.write(level, text) })
}

// close writes the remaining lines, unless the log is blocked.
func (l *queuedLog) close() {
	l.queue.Close(logFlushTimeout)
}
