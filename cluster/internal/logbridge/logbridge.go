// Package logbridge passes the logs of hashicorp/raft and memberlist to a slog.Logger.
//
// Both libraries warn of every election, lost packet and unreachable node. Package cluster reports those events itself, with
// advice for the operator. So the bridges lower nearly all messages to the debug level.
package logbridge

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// transportName is part of the logger's name in messages of raft's transport.
const transportName = "transport"

// Raft returns a logger for raft and its stores. Only failures of this node itself are logged as errors.
func Raft(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Debug})
	l.RegisterSink(raftSink{to: to})
	return l
}

// RaftTransport returns a logger for raft's transport. All of its messages are about other nodes, so none is logged as an error.
func RaftTransport(to *slog.Logger) hclog.Logger {
	return Raft(to).Named(transportName)
}

type raftSink struct {
	to *slog.Logger
}

// Accept implements hclog.SinkAdapter.
func (s raftSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	slogLevel := slog.LevelDebug
	if level >= hclog.Error && isLocalFailure(name, msg, args) {
		slogLevel = slog.LevelError
	}
	s.to.Log(context.Background(), slogLevel, msg, append([]any{"part", name}, args...)...)
}

// isLocalFailure reports whether an error message of raft is about a failure of this node.
func isLocalFailure(name, msg string, args []any) bool {
	fromTransport := strings.Contains(name, transportName)
	namesPeer := slices.Contains(args, any("peer")) || slices.Contains(args, any("target"))
	needsSnapshot := msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)) // Raft then sends one.
	return !fromTransport && !namesPeer && !needsSnapshot
}

// Gossip returns a logger for memberlist. A message from a host without this cluster's secret is the one problem that an operator
// can fix. For each such message, the logger calls refused instead of logging.
func Gossip(to *slog.Logger, refused func(from string, err error)) *log.Logger {
	return log.New(gossipWriter{to: to, refused: refused}, "", 0)
}

type gossipWriter struct {
	to      *slog.Logger
	refused func(from string, err error)
}

// Write implements io.Writer.
func (w gossipWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	reason, from, hasSender := strings.Cut(text, " from=")
	if hasSender && strings.Contains(reason, "no installed keys could decrypt") {
		w.refused(from, errors.New(reason))
	} else {
		w.to.Debug(text, "part", "gossip")
	}
	return len(line), nil
}
