package autosave_test

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/dict/base/testkit"
	"postraft/ops/autosave"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
)

// TestIsOffEverywhere ensures that a node reports the lack of snapshots only if it knows that the other node saves none either.
func TestIsOffEverywhere(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := opstest.NewRelayCluster(t, 2)
		var boards []*board.Board
		for _, node := range c.Nodes {
			b := board.Open(node.Node, filepath.Join(c.TempDir(), board.FileName), slog.New(slog.DiscardHandler))
			c.Handle(node, cluster.TopicBoard, b.Answer)
			hosttest.RunJobs(t, b.Run)
			boards = append(boards, b)
		}
		want := func(isOff bool, when string) {
			t.Helper()
			time.Sleep(5 * time.Second) // The clock is simulated.
			if got := autosave.IsOffEverywhere(boards[0]); got != isOff {
				t.Errorf("%s: got %v, want %v", when, got, isOff)
			}
		}

		autosave.Announce(boards[0], autosave.Announcement{IsOn: false})
		want(false, "the other node has announced nothing")
		autosave.Announce(boards[1], autosave.Announcement{IsOn: true})
		want(false, "the other node saves snapshots")
		autosave.Announce(boards[1], autosave.Announcement{IsOn: false})
		want(true, "neither saves any")
	})
}
