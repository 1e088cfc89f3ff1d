package simulation

import (
	"context"
	"testing"
	"time"

	"postraft/cluster"
)

// wrongClock sets the wall clock of the named node wrong.
func wrongClock(name string, offset time.Duration) edit {
	return func(cfg *cluster.Config) {
		if cfg.Name == name {
			cfg.WallClock = func() time.Time { return time.Now().Add(offset) }
		}
	}
}

// patientVoter makes a node so slow to start an election that another one wins.
func patientVoter(cfg *cluster.Config) {
	cfg.HeartbeatTimeout = 20 * time.Second
}

func (w *world) transferLeader(to *agent) {
	w.t.Helper()
	w.record("transfer the leadership to %s", to)
	node := to.node
	err := w.command(time.Minute, func(ctx context.Context) error { return node.TransferLeader(ctx, to.name) })
	if err != nil {
		w.t.Fatal(err)
	}
}

// requireRightTime runs the world, and fails if a node has been told a wrong time.
func (w *world) requireRightTime(duration time.Duration) {
	w.t.Helper()
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	for end := time.Now().Add(duration); time.Now().Before(end); w.run(tick) {
		for _, a := range w.running() {
			offset := time.Until(a.node.Now())
			if a.node.WaitForTime(noWait) == nil && offset.Abs() > time.Second {
				w.t.Fatalf("the agreed time on %s is %v off", a, offset)
			}
		}
	}
	for _, a := range w.running() {
		if err := a.node.WaitForTime(noWait); err != nil {
			w.t.Fatalf("%s: %v", a, err)
		}
	}
}

// TestClock_Handovers ensures that no lookup is deferred when a node with a fast clock gets the leadership, or gives it up.
func TestClock_Handovers(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		agents := w.found(wrongClock("n3", time.Hour))
		w.transferLeader(agents[0])
		w.run(2 * time.Second)
		node := agents[0].node
		watching, stop := context.WithCancel(w.t.Context())
		defer stop()
		w.tasks.Go(func() {
			for ; watching.Err() == nil; time.Sleep(5 * time.Millisecond) {
				if err := node.CheckServing(table); err != nil {
					w.t.Error(err)
					return
				}
			}
		})
		for _, successor := range []*agent{agents[2], agents[0]} {
			w.transferLeader(successor)
			w.requireRightTime(2 * time.Second)
		}
	})
}

// TestClock_LeaderHasRestarted ensures that a leader which has forgotten the agreed time gets it from the other voter, if their
// clocks disagree and the third voter is down.
func TestClock_LeaderHasRestarted(t *testing.T) {
	for _, wrong := range []string{"n1", "n2"} {
		t.Run(wrong+" is slow", func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				agents := w.found(wrongClock(wrong, -time.Hour))
				restarted, survivor := agents[0], agents[1]
				w.transferLeader(restarted)
				w.kill(survivor)
				survivor.edits = append(survivor.edits, patientVoter)
				w.start(survivor)
				w.checker.writer.paused = true
				w.requireRightTime(3 * time.Second)

				w.kill(agents[2], restarted)
				w.run(time.Second)
				w.start(restarted)
				w.requireRightTime(10 * time.Second)
				if leader := w.leader(); leader != restarted {
					w.t.Fatalf("the scenario needs %s as the leader, not %s", restarted, leader)
				}
			})
		})
	}
}
