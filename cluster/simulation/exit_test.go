package simulation

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
	"postraft/dict/base/testkit"
)

// longHeartbeat sets the elections that wait for the heartbeat timeout well apart from those that do not.
const longHeartbeat = 10 * time.Second

func withLongHeartbeat(cfg *cluster.Config) {
	cfg.HeartbeatTimeout = longHeartbeat
}

// TestLeaderExit ensures that writes do not wait for the heartbeat timeout when the leader's process has exited.
func TestLeaderExit(t *testing.T) {
	cases := map[string]struct {
		site  site
		pause time.Duration
	}{
		"three voters":     {site: site{expect: 3, voters: 3}, pause: 100 * time.Millisecond},
		"five voters":      {site: site{expect: 5, voters: 5}, pause: 100 * time.Millisecond},
		"two data centres": {site: site{expect: 3, voters: 3, roundTrip: 40 * time.Millisecond}, pause: time.Second},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, c.site, func(w *world) {
				w.found(withLongHeartbeat)
				w.settle()
				w.kill(w.leader())
				w.wantWritesWithin(c.pause)
			})
		})
	}
}

// TestLeaderExit_FirstVoterBehind ensures that the second voter takes its turn if the first one lacks an entry, and cannot win.
func TestLeaderExit_FirstVoterBehind(t *testing.T) {
	for name, lateVoter := range map[string]int{"the first sees the exit late": 0, "the second sees the exit late": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				w.found(withLongHeartbeat)
				w.settle()
				leader := w.leader()
				followers := w.followers()
				w.dropLargePackets(followers[0])
				w.writeLargeValue(leader)

				w.drop("the leader's entries, and its packets to the late voter", func(p simnet.Packet) bool {
					return isBetween(p, leader, followers[lateVoter]) || p.From.Addr() == leader.ip && p.Size > 0
				})
				w.kill(leader)
				w.run(200 * time.Millisecond)
				w.heal()
				w.wantWritesWithin(2 * time.Second) // A dropped attempt to connect is repeated after a second.
			})
		})
	}
}

// TestLeaderExit_OneTurnEach ensures that the second voter waits for only one turn if the first one cannot win.
func TestLeaderExit_OneTurnEach(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found(withLongHeartbeat)
		w.settle()
		leader := w.leader()
		w.dropLargePackets(w.followers()[0])
		w.writeLargeValue(leader)

		second := w.followers()[1]
		w.drop("the leader's entries", func(p simnet.Packet) bool { return p.From.Addr() == leader.ip && p.Size > 0 })
		w.kill(leader)
		w.run(600 * time.Millisecond)
		if state := second.node.Status().State; state != "leader" {
			w.t.Errorf("%s is a %s", second, state)
		}
	})
}

// TestLeaderExit_LateCandidate ensures that the turns of the other voters stay apart if the first one asks for their votes late.
func TestLeaderExit_LateCandidate(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 5, voters: 5}, func(w *world) {
		disks := w.foundWithFaultyTerms()
		w.settle()
		leader := w.leader()
		voters := w.followers()
		w.dropLargePackets(voters[0])
		w.writeLargeValue(leader)

		w.drop("the leader's entries, and all that the second voter sends to later ones", func(p simnet.Packet) bool {
			isToLaterVoter := isBetween(p, voters[1], voters[2]) || isBetween(p, voters[1], voters[3])
			return isToLaterVoter || p.From.Addr() == leader.ip && p.Size > 0
		})
		disks[voters[0].name].Slow(time.Hour)
		w.kill(leader)
		w.run(300 * time.Millisecond)
		disks[voters[0].name].Heal()

		// The second voter's turn lasts from 0.7 to 1.1 s.
		w.run(700 * time.Millisecond)
		if second, third := voters[1].node.Status().State, voters[2].node.Status().State; second != "candidate" || third != "follower" {
			w.t.Errorf("the second voter is a %s and the third a %s, want a candidate and a follower", second, third)
		}
	})
}

// TestLeaderExit_SplitVote ensures that raft's own timeout ends an early election in which each voter has voted for itself.
func TestLeaderExit_SplitVote(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found(withLongHeartbeat)
		w.settle()
		leader := w.leader()
		followers := w.followers()
		w.drop("packets between the followers", func(p simnet.Packet) bool {
			return isBetween(p, followers[0], followers[1]) || isBetween(p, followers[1], followers[0])
		})
		w.kill(leader)
		w.run(time.Second)
		for _, a := range followers {
			if state := a.node.Status().State; state != "candidate" {
				w.t.Fatalf("%s is a %s, and has not taken its turn", a, state)
			}
		}
		w.heal()
		w.wantWritesWithin(2 * longHeartbeat)
	})
}

// TestLeaderExit_AfterTransfer ensures that a leader which hands over and exits at once causes no second election.
func TestLeaderExit_AfterTransfer(t *testing.T) {
	for name, successor := range map[string]int{"to the first voter": 0, "to the second voter": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3, roundTrip: 100 * time.Millisecond}, func(w *world) {
				w.found(withLongHeartbeat)
				w.settle()
				next := w.followers()[successor]
				term := w.handOverAndExit(next)
				w.wantLastingLeader(next, term)
			})
		})
	}
}

// TestLeaderExit_SlowVoter ensures that a voter which is slow to store the term of a handover does not depose the successor.
func TestLeaderExit_SlowVoter(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		disks := w.foundWithFaultyTerms()
		w.settle()
		disks[w.followers()[0].name].Slow(time.Second)
		next := w.followers()[1]
		term := w.handOverAndExit(next)
		w.wantLastingLeader(next, term)
	})
}

// TestLeaderExit_StalledDecision ensures that a voter does not depose the successor if it hears of the handover after it has decided to
// take its turn. A slow log holds the voter up at that point, as the scheduler of a busy host can.
func TestLeaderExit_StalledDecision(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		logs := map[string]*testkit.Disk{}
		w.found(withLongHeartbeat, func(cfg *cluster.Config) {
			logs[cfg.Name] = &testkit.Disk{}
			cfg.Logger = slog.New(slowLog{disk: logs[cfg.Name]})
		})
		w.settle()
		voter := w.followers()[0]
		next := w.followers()[1]

		w.drop("the successor's packets to the voter", func(p simnet.Packet) bool { return isBetween(p, next, voter) })
		logs[voter.name].Slow(3 * time.Second)
		term := w.handOverAndExit(next)
		w.run(100 * time.Millisecond)
		w.heal()
		w.wantLastingLeader(next, term)
	})
}

// A slowLog is a slog.Handler that waits for a disk at each record. The handlers of package slog would hold a mutex meanwhile, which stops
// the simulated clock.
type slowLog struct {
	disk *testkit.Disk
}

func (l slowLog) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelInfo }
func (l slowLog) Handle(context.Context, slog.Record) error        { return l.disk.Fault() }
func (l slowLog) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l slowLog) WithGroup(string) slog.Handler                    { return l }

// foundWithFaultyTerms is found with a long heartbeat, and with disks on which a test can delay terms and votes. It returns them by node name.
func (w *world) foundWithFaultyTerms() map[string]*testkit.Disk {
	disks := map[string]*testkit.Disk{}
	w.found(withLongHeartbeat, func(cfg *cluster.Config) {
		disks[cfg.Name] = &testkit.Disk{}
		cfg.TermFault = disks[cfg.Name].Fault
	})
	return disks
}

// handOverAndExit has the leader hand over to next and exit at once. It returns the term that follows the leader's.
func (w *world) handOverAndExit(next *agent) uint64 {
	w.t.Helper()
	leader := w.leader()
	term := leader.node.Status().Term

	// w.stop would let a tick pass between the two steps.
	if err := leader.node.TransferLeader(w.t.Context(), next.name); err != nil {
		w.t.Fatal(err)
	}
	w.kill(leader)
	return term + 1
}

// wantLastingLeader fails the test unless an agent leads in this term after all turns of an early election have passed.
func (w *world) wantLastingLeader(a *agent, term uint64) {
	w.t.Helper()
	w.run(8 * time.Second)
	if status := a.node.Status(); status.State != "leader" || status.Term != term {
		w.t.Errorf("%s is a %s in term %d, want the leader of term %d", a, status.State, status.Term, term)
	}
}

// settle pauses the writer, and waits until all nodes have the same log.
func (w *world) settle() {
	w.checker.writer.paused = true
	w.run(2 * time.Second)
}

// wantWritesWithin writes through each running agent, and fails the test if one of the writes takes longer than limit.
func (w *world) wantWritesWithin(limit time.Duration) {
	w.t.Helper()
	agents := w.running()
	var writes []func(context.Context) error
	for _, a := range agents {
		node := a.node
		writes = append(writes, func(ctx context.Context) error {
			return w.checker.writer.write(ctx, node, []byte(a.name+"@example.com"), []byte("OK"))
		})
	}
	for i, err := range w.commands(limit, writes...) {
		if err != nil {
			w.t.Errorf("a write through %s, within %v: %v", agents[i], limit, err)
		}
	}
}
