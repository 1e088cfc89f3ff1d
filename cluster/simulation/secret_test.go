package simulation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

// Throughout these scenarios, the checker fails if a node denies a key although it reaches a node that has it.

func withSecrets(secrets ...string) edit {
	return func(cfg *cluster.Config) { cfg.Secrets = secrets }
}

// setSecrets reloads the secrets of running agents.
func (w *world) setSecrets(agents []*agent, secrets ...string) {
	w.t.Helper()
	w.record("change the secrets of %v", agents)
	for _, a := range agents {
		if err := a.node.SetSecrets(secrets); err != nil {
			w.t.Fatal(err)
		}
	}
}

// restartWith kills an agent, and starts it with another configuration.
func (w *world) restartWith(a *agent, edits ...edit) {
	w.t.Helper()
	w.kill(a)
	a.edits = edits
	w.start(a)
}

// requireLockedOut runs the world, and fails unless a node defers "not found" all the time, and in the end says why.
func (w *world) requireLockedOut(a *agent, duration time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(duration); time.Now().Before(end); w.run(tick) {
		if answersNotFound(a.node, []byte("nobody@example.com")) || a.node.Status().Ready {
			w.t.Fatalf("%s is ready, or answers \"not found\"", a)
		}
	}
	w.requireOutage(a, "secret")
	status := a.node.Status()
	if status.Refusal == nil || !status.Refusal.LockedOut || !strings.Contains(status.NotReady, "secret") {
		w.t.Fatalf("%s reports the refusal %+v, and is not ready because: %s", a, status.Refusal, status.NotReady)
	}
}

// requireServing runs the world, and fails unless the nodes answer "not found" all the time.
func (w *world) requireServing(duration time.Duration, agents ...*agent) {
	w.t.Helper()
	for end := time.Now().Add(duration); time.Now().Before(end); w.run(tick) {
		for _, a := range agents {
			if !answersNotFound(a.node, []byte("nobody@example.com")) {
				w.t.Fatalf("%s defers lookups: %s", a, a.node.Status().NotReady)
			}
		}
	}
}

// TestSecret_WrongAtRestart ensures that a member which restarts with the wrong secret denies no key until it has the right one, and
// that the others keep serving.
func TestSecret_WrongAtRestart(t *testing.T) {
	for name, s := range map[string]site{
		"three voters":  {expect: 3, voters: 3},
		"a slow link":   {expect: 3, voters: 3, roundTrip: 300 * time.Millisecond},
		"a non-voter":   {expect: 2, voters: 1},
		"large cluster": {expect: testkit.Size(10, 30), voters: 5},
	} {
		t.Run(name, func(t *testing.T) {
			if s.expect > 3 {
				testkit.Long(t)
			}
			t.Parallel()
			simulate(t, s, func(w *world) {
				w.found()
				w.awaitVoters(s.voters)
				leader := w.leader()
				wrong := w.followers()[0]
				w.restartWith(wrong, withSecrets(trust.NewSecret()))
				w.requireLockedOut(wrong, 8*time.Second)
				w.requireServing(time.Second, leader)

				w.setSecrets([]*agent{wrong}, w.secret)
				w.checker.awaitConvergence()
				w.await("the refusal is forgotten", func() bool { return wrong.node.Status().Refusal == nil })
			})
		})
	}
}

// TestSecret_MissedRotation ensures that a node which was cut off during a rotation defers once it reaches the others again, whether
// or not they still accept its secret. It must continue to do so while one of them is down.
func TestSecret_MissedRotation(t *testing.T) {
	for name, keptSecrets := range map[string]int{"the old secret is removed": 1, "the old secret is still accepted": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				agents := w.found()
				w.checker.awaitConvergence()
				outdated := w.followers()[0]
				others := slices.DeleteFunc(agents, func(a *agent) bool { return a == outdated })
				w.partition(outdated)
				next := trust.NewSecret()
				w.setSecrets(others, w.secret, next)
				w.setSecrets(others, []string{next, w.secret}[:keptSecrets]...)
				w.requireServing(20*time.Second, outdated)
				// The simulated network has no keepalive, so a connection from before the rotation ends only when a request has failed on it.
				w.run(70 * time.Second)

				w.heal()
				w.run(4 * time.Second)
				w.requireLockedOut(outdated, 3*time.Second)
				w.kill(others[0])
				w.requireLockedOut(outdated, 5*time.Second)
			})
		})
	}
}

// TestSecret_OnlyOneVoterLeft ensures that of two voters that refuse each other, only the one defers that no leader has accepted.
func TestSecret_OnlyOneVoterLeft(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		agents := w.found()
		w.checker.awaitConvergence()
		healthy, wrong, down := agents[0], agents[1], agents[2]
		w.kill(wrong)
		w.awaitWrite()
		w.run(time.Second)
		w.kill(down)
		w.restartWith(wrong, withSecrets(trust.NewSecret()))
		w.requireLockedOut(wrong, 8*time.Second)
		w.requireServing(5*time.Second, healthy)
		if refusal := healthy.node.Status().Refusal; refusal == nil || !slices.Equal(refusal.By, []string{wrong.name}) {
			w.t.Errorf("%s reports the refusal %+v", healthy, refusal)
		}

		w.kill(healthy)
		w.run(2 * time.Second)
		w.requireServing(time.Second, wrong)
	})
}

// TestSecret_HalfOfTheVoters ensures that a node keeps serving while exactly half of the voters refuse it. They can commit nothing
// without it, so it misses nothing.
func TestSecret_HalfOfTheVoters(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 2, voters: 3}, func(w *world) {
		agents := w.found()
		w.awaitVoters(2)
		w.checker.awaitConvergence()
		w.checker.writer.paused = true
		w.run(2 * time.Second)
		healthy, wrong := agents[0], agents[1]
		w.restartWith(wrong, withSecrets(trust.NewSecret()))
		w.await("the refusal is noticed", func() bool { return healthy.node.Status().Refusal != nil })
		w.requireServing(10*time.Second, healthy)
	})
}

// TestSecret_Strangers ensures that a node whose peers are down keeps serving, although nodes with another secret connect to it. They
// are the peers themselves, at addresses that it does not know.
func TestSecret_Strangers(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		agents := w.found()
		w.checker.awaitConvergence()
		w.checker.writer.paused = true
		w.run(2 * time.Second)
		healthy := agents[0]
		for _, stranger := range agents[1:] {
			stranger.ip = w.newIP(0)
			w.restartWith(stranger, withSecrets(trust.NewSecret()))
		}
		w.requireServing(10*time.Second, healthy)

		w.restartWith(healthy)
		w.run(6 * time.Second)
		w.requireServing(5*time.Second, healthy)
		if healthy.node.Status().Strangers.Count == 0 {
			w.t.Error("no stranger has connected")
		}
	})
}
