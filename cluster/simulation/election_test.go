package simulation

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/internal/simnet"
	"postraft/dict/base/testkit"
)

// TestElection_OutdatedVoter ensures that a voter which was down while others were added gives them its vote, whether it has
// moved meanwhile or not, and that gossip finds it afterwards.
func TestElection_OutdatedVoter(t *testing.T) {
	for name, moves := range map[string]bool{"same address": false, "new address": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 5}, func(w *world) {
				founders := w.found()
				outdated := founders[2]
				w.stop(outdated)
				joinFounders := func(cfg *cluster.Config) { cfg.Join = []string{founders[0].ip.String(), founders[1].ip.String()} }
				added := []*agent{w.newAgent(w.newIP(0), joinFounders), w.newAgent(w.newIP(0), joinFounders)}
				w.start(added...)
				w.awaitVoters(5)
				w.run(time.Second)

				w.kill(founders[0], founders[1])
				if moves {
					outdated.ip = w.newIP(0)
				} else {
					outdated.edits = []edit{joinFounders}
				}
				w.start(outdated)
				w.checker.awaitConvergence()
				w.await("gossip has found the outdated voter", func() bool { return len(added[1].node.Status().Alive) == 3 })
			})
		})
	}
}

// TestRemove_VanishedHost ensures that a node can be removed right after its host has vanished, but not before gossip has found it down.
func TestRemove_VanishedHost(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 4, voters: 5}, func(w *world) {
		w.found()
		leader := w.leader()
		vanished := w.followers()[0]
		remove := func(ctx context.Context) error { return leader.node.Remove(ctx, vanished.name) }
		w.crash(vanished)
		w.destroy(vanished)
		if err := w.command(time.Second, remove); !errors.Is(err, clustererr.ErrRefused) {
			w.t.Fatalf("within a second: %v", err)
		}
		if err := w.command(time.Minute, remove); err != nil {
			w.t.Fatal(err)
		}
	})
}

// TestElection_RemovedServer ensures that a server which does not know of its removal causes no election.
func TestElection_RemovedServer(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 4, voters: 5}, func(w *world) {
		w.found()
		removed := w.followers()[0]
		removed.mayEnd = true
		w.kill(removed)
		leader := w.leader()
		if err := w.command(time.Minute, func(ctx context.Context) error { return leader.node.Remove(ctx, removed.name) }); err != nil {
			w.t.Fatal(err)
		}
		term := leader.node.Status().Term

		// The removed server reaches the followers, but not the leader, which would tell it to stop.
		w.drop("packets between the removed server and the leader", func(p simnet.Packet) bool {
			return isBetween(p, removed, leader) || isBetween(p, leader, removed)
		})
		w.start(removed)
		w.run(20 * time.Second)
		if removed.state != running || removed.node.Status().State != "candidate" {
			w.t.Fatal("the removed server did not stand for election")
		}
		for _, a := range w.running() {
			if got := a.node.Status().Term; got != term {
				w.t.Errorf("%s went from term %d to %d", a, term, got)
			}
		}
	})
}

func isBetween(p simnet.Packet, from, to *agent) bool {
	return p.From.Addr() == from.ip && p.To.Addr() == to.ip
}

// TestTransfer_UnhealthySuccessor ensures that the leadership does not go to a voter that cannot store entries, even if that
// voter has not noticed yet, and that the attempt holds up no write.
func TestTransfer_UnhealthySuccessor(t *testing.T) {
	cases := map[string]struct {
		damage  func(*world, *agent, *testkit.Disk)
		refused bool
		message string
	}{
		"full disk": {
			damage:  func(_ *world, _ *agent, disk *testkit.Disk) { disk.Fail(syscall.ENOSPC) },
			refused: true,
			message: "no space left in",
		},
		"failing disk": {
			damage:  func(_ *world, _ *agent, disk *testkit.Disk) { disk.Fail(syscall.EIO) },
			refused: true,
			message: "disk failure",
		},
		"stalled replication": {
			damage: func(w *world, a *agent, _ *testkit.Disk) {
				w.dropLargePackets(a)
				w.writeLargeValue(w.leader())
			},
			message: "has not caught up",
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				disks := w.foundOnFaultyDisks()
				w.checker.writer.paused = true
				w.run(2 * time.Second)
				leader := w.leader()
				unhealthy := w.followers()[0]
				c.damage(w, unhealthy, disks[unhealthy.name])

				transfer := func(ctx context.Context) error { return leader.node.TransferLeader(ctx, unhealthy.name) }
				errs := w.commands(time.Minute, transfer, w.writeSteadily(leader))
				if err := errs[0]; err == nil || errors.Is(err, clustererr.ErrRefused) != c.refused ||
					!strings.Contains(err.Error(), c.message) {
					w.t.Errorf("transfer: %v", err)
				}
				if errs[1] != nil || w.leader() != leader {
					w.t.Errorf("%s leads; writes during the transfer: %v", w.leader(), errs[1])
				}

				err := w.command(time.Minute, func(ctx context.Context) error { return leader.node.TransferLeader(ctx, "") })
				if next := w.leader(); err != nil || next == leader || next == unhealthy {
					w.t.Errorf("transfer to any voter: %s leads, error %v", next, err)
				}
			})
		})
	}
}

// foundOnFaultyDisks is found with disks that a test can break. It returns them by node name.
func (w *world) foundOnFaultyDisks() map[string]*testkit.Disk {
	disks := map[string]*testkit.Disk{}
	w.found(func(cfg *cluster.Config) {
		disks[cfg.Name] = &testkit.Disk{}
		cfg.LogFault = disks[cfg.Name].Fault
	})
	return disks
}

// writeSteadily returns a command that writes for six seconds, and fails if a write takes longer than 200 ms.
func (w *world) writeSteadily(through *agent) func(context.Context) error {
	node := through.node
	return func(ctx context.Context) error {
		for range 60 {
			time.Sleep(100 * time.Millisecond)
			ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			err := node.Barrier(ctx)
			cancel()
			if err != nil {
				return err
			}
		}
		return nil
	}
}
