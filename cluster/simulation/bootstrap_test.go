package simulation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/peer"
)

// TestBootstrap_BesideDistantCluster ensures that new nodes with the configuration of a running cluster join it, although they
// reach each other much sooner.
func TestBootstrap_BesideDistantCluster(t *testing.T) {
	for name, expect := range map[string]int{"one": 1, "three": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{roundTrip: 300 * time.Millisecond, expect: expect, voters: 3}, func(w *world) {
				for range expect {
					w.start(w.newAgent(w.newIP(0)))
				}
				w.awaitReady(w.running()...)
				w.createTable(w.leader())
				for range expect {
					w.start(w.newAgent(w.newIP(1)))
				}
				w.checker.awaitConvergence()
			})
		})
	}
}

// TestBootstrap_OnlyOneKnowsTheCluster ensures that the join addresses of every founder count, not only the coordinator's.
func TestBootstrap_OnlyOneKnowsTheCluster(t *testing.T) {
	t.Parallel()
	simulate(t, site{roundTrip: 300 * time.Millisecond, expect: 1, voters: 3}, func(w *world) {
		w.found()
		coordinator := w.newAgent(w.newIP(1), func(cfg *cluster.Config) {
			cfg.BootstrapExpect = 2
			cfg.Join = nil
		})
		informed := w.newAgent(w.newIP(1), func(cfg *cluster.Config) { cfg.BootstrapExpect = 2 })
		w.start(coordinator, informed)
		w.checker.awaitConvergence()
	})
}

// slowDNS is a network whose first name server is down, so that a lookup is answered only after the resolver's timeout.
type slowDNS struct {
	peer.Network
}

func (n slowDNS) LookupHost(ctx context.Context, host string) ([]string, error) {
	select {
	case <-time.After(5 * time.Second):
		return n.Network.LookupHost(ctx, host)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestBootstrap_SlowDNS ensures that a new node waits for the resolver, instead of forming a cluster beside the one that its join
// name leads to.
func TestBootstrap_SlowDNS(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 1, voters: 3}, func(w *world) {
		w.found(func(cfg *cluster.Config) { cfg.Join = nil })
		w.start(w.newAgent(w.newIP(0), func(cfg *cluster.Config) { cfg.Network = slowDNS{Network: cfg.Network} }))
		w.checker.awaitConvergence()
	})
}

// TestBootstrap_Together ensures that nodes which could each form a cluster alone form only one when they start together.
func TestBootstrap_Together(t *testing.T) {
	for _, gap := range []time.Duration{0, 200 * time.Millisecond, 700 * time.Millisecond} {
		t.Run(gap.String(), func(t *testing.T) {
			t.Parallel()
			simulate(t, site{roundTrip: 300 * time.Millisecond, expect: 1, voters: 3}, func(w *world) {
				first := w.newAgent(w.newIP(0))
				second := w.newAgent(w.newIP(1))
				w.start(second)
				w.run(gap)
				w.start(first)
				w.awaitReady(first, second)
				w.createTable(first)
				w.checker.awaitConvergence()
			})
		})
	}
}

// TestBootstrap_Delay ensures that a node without join addresses starts at once, and one with a silent address after a timeout.
func TestBootstrap_Delay(t *testing.T) {
	cases := map[string]struct {
		silentJoinAddress bool
		earliest, latest  time.Duration
	}{
		"no join address":     {latest: 2 * time.Second}, // Raft's first election takes up to a second.
		"silent join address": {silentJoinAddress: true, earliest: 5 * time.Second, latest: 7 * time.Second},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 1, voters: 3}, func(w *world) {
				var join []string
				if c.silentJoinAddress {
					silent := w.newIP(0)
					w.setPower(silent, false)
					join = []string{silent.String()}
				}
				a := w.newAgent(w.newIP(0), func(cfg *cluster.Config) { cfg.Join = join })
				w.start(a)
				w.awaitReady(a)
				if took := time.Since(a.startedAt); took < c.earliest || took > c.latest {
					w.t.Errorf("ready after %v, want %v to %v", took, c.earliest, c.latest)
				}
			})
		})
	}
}

// TestBootstrap_SameName ensures that of nodes with the same name that start together exactly one remains, that the others are
// told what to set, and that the cluster forms once they have other names.
func TestBootstrap_SameName(t *testing.T) {
	t.Parallel()
	simulate(t, site{roundTrip: 40 * time.Millisecond, expect: 3, voters: 3}, func(w *world) {
		for i := range 3 {
			a := w.newAgent(w.newIP(i % 2))
			a.name = "mail"
			a.mayEnd = true
		}
		w.start(w.agents...)
		w.run(30 * time.Second)
		remaining := w.running()
		if len(remaining) != 1 || len(remaining[0].node.Status().Voters) > 0 {
			w.t.Fatalf("%d nodes remain, or they have formed a cluster", len(remaining))
		}
		for _, refused := range w.inState(gone) {
			if !errors.Is(refused.exit, clustererr.ErrRefused) || !strings.Contains(refused.exit.Error(), "--name") {
				w.t.Errorf("the node at %s ended with: %v", refused.ip, refused.exit)
			}
			refused.name = "mail-" + refused.ip.String()
			refused.state = stopped
			w.start(refused)
		}
		w.awaitReady(w.agents...)
	})
}
