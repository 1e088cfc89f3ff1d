package simulation

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/simnet"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// A membershipCommand is an operator's command, prepared for one world.
type membershipCommand struct {
	run        func(context.Context) error
	tookEffect func() bool
}

// membershipCommands returns functions that prepare a command on a follower. The other follower is free for the command to use.
func membershipCommands() map[string]func(w *world, on, other *agent) membershipCommand {
	isGone := func(w *world, a *agent) func() bool {
		return func() bool { return !slices.Contains(w.leader().node.Status().Voters, a.name) }
	}
	return map[string]func(w *world, on, other *agent) membershipCommand{
		"remove": func(w *world, on, other *agent) membershipCommand {
			w.kill(other)
			return membershipCommand{
				run:        func(ctx context.Context) error { return on.node.Remove(ctx, other.name) },
				tookEffect: isGone(w, other),
			}
		},
		"leave": func(w *world, on, _ *agent) membershipCommand {
			on.mayEnd = true
			return membershipCommand{run: on.node.Leave, tookEffect: isGone(w, on)}
		},
		"transfer": func(w *world, on, other *agent) membershipCommand {
			return membershipCommand{
				run:        func(ctx context.Context) error { return on.node.TransferLeader(ctx, other.name) },
				tookEffect: func() bool { return w.leader() == other },
			}
		},
	}
}

// TestMembership_LateLeader ensures that a command which takes effect never reports that nothing was changed, if the leader's
// answer, or everything that the node receives, is delayed beyond the timeout.
func TestMembership_LateLeader(t *testing.T) {
	delays := map[string]func(p simnet.Packet, on, leader *agent) bool{
		"everything": func(p simnet.Packet, on, _ *agent) bool {
			return p.To.Addr() == on.ip
		},
		"answer": func(p simnet.Packet, on, leader *agent) bool {
			return p.To.Addr() == on.ip && p.From.Addr() == leader.ip && p.From.Port() == raftPort
		},
	}
	for name, prepare := range membershipCommands() {
		for late, isDelayed := range delays {
			t.Run(name+"/"+late, func(t *testing.T) {
				if late != "answer" {
					testkit.Long(t)
				}
				t.Parallel()
				simulate(t, site{expect: 4, voters: 5}, func(w *world) {
					w.found()
					w.awaitVoters(4)
					leader := w.leader()
					followers := w.followers()
					command := prepare(w, followers[0], followers[1])
					w.run(2 * time.Second)

					w.drop(late, func(p simnet.Packet) bool { return isDelayed(p, followers[0], leader) })
					err := w.command(time.Second, command.run)
					w.heal()
					w.run(10 * time.Second)
					if command.tookEffect() && err != nil && !errors.Is(err, dict.ErrUnknownOutcome) {
						w.t.Fatalf("the command took effect, but reported: %v", err)
					}
					if !command.tookEffect() && err == nil {
						w.t.Fatal("the command reported success, but had no effect")
					}
				})
			})
		}
	}
}

// TestMembership_NoLeader ensures that a command whose request was never sent says that nothing was changed.
func TestMembership_NoLeader(t *testing.T) {
	for name, prepare := range membershipCommands() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				w.found()
				leader := w.leader()
				followers := w.followers()
				w.kill(leader, followers[1])
				command := prepare(w, followers[0], followers[1])
				w.run(5 * time.Second)
				if err := w.command(3*time.Second, command.run); !errors.Is(err, clustererr.ErrNoLeader) {
					w.t.Fatalf("got %v, want %v", err, clustererr.ErrNoLeader)
				}
			})
		})
	}
}
