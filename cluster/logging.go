package cluster

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// maxWarnings is how many different warnings a node logs in a minute. That is enough for several about each member.
const maxWarnings = 2000

// raftLogger returns a logger for raft and its stores that writes to a slog.Logger.
func raftLogger(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Debug})
	l.RegisterSink(hclogSink{to})
	return l
}

// transportName is part of the logger's name in messages of raft's transport.
const transportName = "transport"

type hclogSink struct{ to *slog.Logger }

// Accept implements hclog.SinkAdapter. Raft warns of each election, and calls it an error that another node does not answer. This
// package says both in words of its own (health.go, survey.go). So it passes on only errors that are local to this node.
func (s hclogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	at := slog.LevelDebug
	namesPeer := slices.Contains(args, any("peer")) || slices.Contains(args, any("target"))
	needsSnapshot := msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)) // raft then sends one
	if level >= hclog.Error && !needsSnapshot && !namesPeer && !strings.Contains(name, transportName) {
		at = slog.LevelError
	}
	s.to.Log(context.Background(), at, msg, append([]any{"part", name}, args...)...)
}

// A gossipWriter receives the log of memberlist. It calls refused for each message from a host that does not have this cluster's
// secret.
type gossipWriter struct {
	to      *slog.Logger
	refused func(from string, err error)
}

// Write implements io.Writer. Memberlist warns of every packet that is late or lost. There is one thing that an operator can fix.
func (w gossipWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if why, from, ok := strings.Cut(text, " from="); ok && strings.Contains(why, "no installed keys could decrypt") {
		w.refused(from, errors.New(why))
	} else {
		w.to.Debug(text, "part", "gossip")
	}
	return len(line), nil
}
