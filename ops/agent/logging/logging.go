// Package logging writes the agent's log to standard error, to systemd's journal or to syslog.
package logging

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"log/syslog"
	"regexp"
	"sync"
	"time"

	"postraft/dict/base/throttle"
	"postraft/ops/agent/config"
)

const (
	// maxWaitingLines is how many lines wait for a log that is blocked. Later ones are dropped.
	maxWaitingLines = 4096

	// logFlushTimeout is how long an exiting agent waits for such a log.
	logFlushTimeout = time.Second
)

// A Log is the log of the process. It outlives restarts of the node.
//
// Invariant: logging never blocks the caller. A journal or a syslog daemon can stall, and lookups and Raft must continue meanwhile.
type Log struct {
	Logger *slog.Logger
	Level  slog.LevelVar

	queue  *throttle.Queue // makes all writes
	syslog *syslogWriter   // nil if the log goes to standard error
}

// New returns the log that the settings ask for. The caller must close it.
func New(settings *config.Settings, stderr io.Writer) *Log {
	l := &Log{}
	l.Level.Set(settings.Reloadable().LogLevel)
	l.queue = throttle.NewQueue(maxWaitingLines, func(dropped int) {
		l.Logger.Warn("log lines were dropped, because the reader of the log did not keep up", "lines", dropped)
	})
	options := &slog.HandlerOptions{Level: &l.Level}
	if isJournal(stderr, settings.Environ()) {
		stderr = journalWriter{stream: stderr}
	}
	out := queuedWriter{queue: l.queue, to: stderr}
	if settings.Fixed().Syslog {
		l.syslog = &syslogWriter{fallback: stderr}
		out.to = l.syslog
		options.ReplaceAttr = dropTime
	}
	if settings.Fixed().LogFormat == "json" {
		l.Logger = slog.New(slog.NewJSONHandler(out, options))
	} else {
		l.Logger = slog.New(slog.NewTextHandler(out, options))
	}
	return l
}

// OpenSyslog connects to syslog, unless there is a connection already. It requires the setting syslog.
func (l *Log) OpenSyslog(context.Context) error {
	_, err := l.syslog.connect()
	return err
}

// CheckSyslog returns an error if syslog accepts no connection.
func CheckSyslog() error {
	writer := &syslogWriter{}
	defer writer.close()
	_, err := writer.connect()
	return err
}

// Close writes the remaining lines, unless the log is blocked.
func (l *Log) Close() {
	if l.syslog != nil {
		l.queue.Add(l.syslog.close)
	}
	l.queue.Close(logFlushTimeout)
}

// A queuedWriter leaves each write to a queue, and reports success at once.
type queuedWriter struct {
	queue *throttle.Queue
	to    io.Writer
}

// Write implements io.Writer.
func (w queuedWriter) Write(line []byte) (int, error) {
	kept := bytes.Clone(line)
	w.queue.Add(func() { w.to.Write(kept) })
	return len(line), nil
}

// dropTime removes the timestamp of a record, because syslog adds its own.
func dropTime(groups []string, attr slog.Attr) slog.Attr {
	if len(groups) == 0 && attr.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return attr
}

// A syslogWriter sends each line to syslog with the priority of its level. While syslog is
// unavailable, it writes to fallback instead.
type syslogWriter struct {
	fallback io.Writer

	mu   sync.Mutex     // guards conn, and is not held during a write, which can block
	conn *syslog.Writer // nil while there is no connection
}

// connect returns the connection, which it opens if necessary.
func (w *syslogWriter) connect() (*syslog.Writer, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		return w.conn, nil
	}
	conn, err := syslog.New(syslog.LOG_MAIL|syslog.LOG_INFO, "postraft")
	if err != nil {
		return nil, config.Errorf("open syslog: %v", err).Advise("start it, or omit --syslog to log to standard error")
	}
	w.conn = conn
	return conn, nil
}

// Write implements io.Writer for one line of the log. Only one goroutine may call it.
func (w *syslogWriter) Write(line []byte) (int, error) {
	conn, err := w.connect()
	if err != nil {
		return w.fallback.Write(line)
	}
	if err := sendToSyslog(conn, line); err != nil {
		w.close()
		return w.fallback.Write(line)
	}
	return len(line), nil
}

func sendToSyslog(conn *syslog.Writer, line []byte) error {
	message := string(bytes.TrimSpace(line))
	switch priorityOf(line) {
	case syslog.LOG_ERR:
		return conn.Err(message)
	case syslog.LOG_WARNING:
		return conn.Warning(message)
	case syslog.LOG_DEBUG:
		return conn.Debug(message)
	default:
		return conn.Info(message)
	}
}

// levelPattern captures the level of a line in the text or the JSON format. Only the time can precede
// the level, so the first match is never a part of the message.
var levelPattern = regexp.MustCompile(`level(?:=|":")([A-Z]+)`)

func priorityOf(line []byte) syslog.Priority {
	match := levelPattern.FindSubmatch(line)
	if match == nil {
		return syslog.LOG_INFO
	}
	switch string(match[1]) {
	case slog.LevelError.String():
		return syslog.LOG_ERR
	case slog.LevelWarn.String():
		return syslog.LOG_WARNING
	case slog.LevelDebug.String():
		return syslog.LOG_DEBUG
	default:
		return syslog.LOG_INFO
	}
}

func (w *syslogWriter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}
