package agent

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"log/syslog"
	"regexp"
	"sync"
)

// logging is the log of the process. It outlives restarts of the node.
type logging struct {
	logger *slog.Logger
	level  slog.LevelVar
	syslog *syslogWriter // nil if the log goes to standard error
}

// newLogging returns the log that the settings ask for. The caller must close it.
func newLogging(settings *Settings, stderr io.Writer) *logging {
	l := &logging{}
	l.level.Set(settings.logLevel)
	options := &slog.HandlerOptions{Level: &l.level}
	if isJournal(stderr, settings.environ) {
		stderr = journalWriter{stream: stderr}
	}
	out := stderr
	if settings.syslog {
		l.syslog = &syslogWriter{fallback: stderr}
		out = l.syslog
		options.ReplaceAttr = dropTime
	}
	if settings.logFormat == "json" {
		l.logger = slog.New(slog.NewJSONHandler(out, options))
	} else {
		l.logger = slog.New(slog.NewTextHandler(out, options))
	}
	return l
}

func (l *logging) close() {
	if l.syslog != nil {
		l.syslog.close()
	}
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

	mu   sync.Mutex     // guards conn
	conn *syslog.Writer // nil while there is no connection
}

// open connects to syslog, unless there is a connection already.
func (w *syslogWriter) open(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.openLocked()
}

func (w *syslogWriter) openLocked() error {
	if w.conn != nil {
		return nil
	}
	conn, err := syslog.New(syslog.LOG_MAIL|syslog.LOG_INFO, "postraft")
	if err != nil {
		return configError("open syslog: %v", err).Advise("start it, or omit --syslog to log to standard error")
	}
	w.conn = conn
	return nil
}

// Write implements io.Writer for one line of the log.
func (w *syslogWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.openLocked(); err != nil {
		return w.fallback.Write(line)
	}
	if err := w.sendLocked(line); err != nil {
		w.conn.Close()
		w.conn = nil
		return w.fallback.Write(line)
	}
	return len(line), nil
}

// sendLocked sends a line with the priority of its level.
func (w *syslogWriter) sendLocked(line []byte) error {
	message := string(bytes.TrimSpace(line))
	switch priorityOf(line) {
	case syslog.LOG_ERR:
		return w.conn.Err(message)
	case syslog.LOG_WARNING:
		return w.conn.Warning(message)
	case syslog.LOG_DEBUG:
		return w.conn.Debug(message)
	default:
		return w.conn.Info(message)
	}
}

// levelPattern captures the level of a line in the text or the JSON format. Only the time can precede
// the level, so the first match is never a part of the message.
var levelPattern = regexp.MustCompile(`level(?:=|":")([A-Z]+)`)

// priorityOf returns the syslog priority for a line of the log.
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
	}
}
