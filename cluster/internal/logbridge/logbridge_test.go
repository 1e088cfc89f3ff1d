package logbridge_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/logbridge"
)

func debugLogger(out *strings.Builder) *slog.Logger {
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// TestRaft_Levels ensures that only failures of this node itself are logged as errors.
func TestRaft_Levels(t *testing.T) {
	var out strings.Builder
	logger := logbridge.Raft(debugLogger(&out))
	wantLevel := func(level string) {
		t.Helper()
		if !strings.Contains(out.String(), "level="+level) {
			t.Errorf("logged %q, want level %s", out.String(), level)
		}
		out.Reset()
	}

	logger.Error("failed to append to logs", "error", "no space")
	wantLevel("ERROR")
	logger.Warn("heartbeat timeout reached, starting election")
	wantLevel("DEBUG")
	logger.Error("failed to heartbeat to", "peer", "b")
	wantLevel("DEBUG")
	logger.Error("failed to make requestVote RPC", "target", "b")
	wantLevel("DEBUG")
	logger.Error("failed to get log", "error", raft.ErrLogNotFound)
	wantLevel("DEBUG")
	logbridge.RaftTransport(debugLogger(&out)).Error("failed to decode incoming command")
	wantLevel("DEBUG")
}

// TestGossip_WrongSecret ensures that a host with another secret is reported to the caller, and that other lines are only logged.
func TestGossip_WrongSecret(t *testing.T) {
	var out strings.Builder
	var refused []string
	logger := logbridge.Gossip(debugLogger(&out), func(from string, _ error) { refused = append(refused, from) })
	logger.Print("[ERR] memberlist: no installed keys could decrypt the message from=192.0.2.1:7946")
	logger.Print("[WARN] memberlist: Got ping for unexpected node from=192.0.2.2:7946")

	if want := []string{"192.0.2.1:7946"}; !slices.Equal(refused, want) {
		t.Errorf("refused %v, want %v", refused, want)
	}
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "level=DEBUG") {
		t.Errorf("logged %q, want one debug line", got)
	}
}
