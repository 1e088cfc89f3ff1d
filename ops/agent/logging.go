package agent

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"log/syslog"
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

// sendLocked sends a line with the priority of its level. Without a timestamp, each line starts
// with the level, as in level=WARN or {"level":"WARN".
func (w *syslogWriter) sendLocked(line []byte) error {
	const longestLevel = len(`{"level":"ERROR`)
	level := line[:min(len(line), longestLevel)]
	message := string(bytes.TrimSpace(line))
	switch {
	case bytes.Contains(level, []byte("ERROR")):
		return w.conn.Err(message)
	case bytes.Contains(level, []byte("WARN")):
		return w.conn.Warning(message)
	case bytes.Contains(level, []byte("DEBUG")):
		return w.conn.Debug(message)
	default:
		return w.conn.Info(message)
	}
}

func (w *syslogWriter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		w.conn.Close()
	}
}
