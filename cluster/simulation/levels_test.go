package simulation

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/internal/simnet"
	"postraft/dict"
	"postraft/fsm"
)

// newestTable is a table that only a node with the highest command level can create; see withNewestCommand.
const newestTable = "newest"

// withNewestCommand gives the highest level to the commands that name newestTable.
func withNewestCommand(cfg *cluster.Config) {
	cfg.LevelOf = func(command []byte) int {
		if bytes.Contains(command, []byte(newestTable)) {
			return fsm.Level
		}
		return 1
	}
}

// createNewestTable sends a command of the highest level. Its timeout is shorter than the time in which gossip detects a failure.
func (w *world) createNewestTable(through *agent) error {
	node := through.node
	return w.command(2*time.Second, func(ctx context.Context) error {
		_, err := node.Apply(ctx, &fsm.Command{Body: &fsm.Create{Table: newestTable, Type: dict.TypeHash}})
		return err
	})
}

// electWithout blocks the raft port of a follower, and moves the leadership. The new leader knows that follower only through gossip.
func (w *world) electWithout(unreachable *agent) {
	port := netip.AddrPortFrom(unreachable.ip, raftPort)
	w.drop("packets to the raft port of "+unreachable.name, func(p simnet.Packet) bool { return p.To == port })
	w.awaitWrite() // The simulation writes all the time. The follower misses this write, so it cannot win the election.

	previous := w.leader()
	w.kill(previous)
	w.start(previous)
	w.awaitWrite()
}

// TestLevels_LeaderIsLost ensures that a new leader accepts every command while gossip still counts the previous one as alive.
func TestLevels_LeaderIsLost(t *testing.T) {
	for name, lose := range map[string]func(*world, *agent){
		"its process is killed": func(w *world, a *agent) { w.kill(a) },
		"its host fails":        (*world).crash,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				w.found(withNewestCommand)
				lose(w, w.leader())
				if err := w.createNewestTable(w.leader()); err != nil {
					w.t.Error(err)
				}
			})
		})
	}
}

// TestLevels_UnreachableServer ensures that a server which has never answered the leader does not hold up a command that it supports.
func TestLevels_UnreachableServer(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found(withNewestCommand)
		w.electWithout(w.followers()[0])
		if err := w.createNewestTable(w.leader()); err != nil {
			w.t.Error(err)
		}
	})
}

// TestLevels_UnreachableOlderServer ensures that a command is refused promptly if a server that has never answered the leader cannot
// support it. A command that waited instead would hold up all other writes of its node.
func TestLevels_UnreachableOlderServer(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found(withNewestCommand)
		older := w.followers()[0]
		w.stop(older)
		older.edits = append(older.edits, func(cfg *cluster.Config) {
			cfg.CommandLevel = fsm.Level - 1
			cfg.Version = "0.9"
		})
		w.start(older)
		w.awaitReady(older)
		w.run(5 * time.Second) // Gossip spreads the new version.

		w.electWithout(older)
		err := w.createNewestTable(w.leader())
		if !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), older.name+" runs version 0.9") {
			w.t.Errorf("got %v, want a refusal that names %s and its version", err, older)
		}
	})
}
