package simulation

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
	"postraft/cluster/store"
	"postraft/dict"
)

// dropLargePackets gives the link of an agent a smaller MTU than its neighbours assume.
func (w *world) dropLargePackets(a *agent) {
	ip := a.ip
	w.drop("large packets from and to "+a.name, func(p simnet.Packet) bool {
		return p.Size > 1350 && p.From.Addr() != p.To.Addr() && (p.From.Addr() == ip || p.To.Addr() == ip)
	})
}

func (w *world) dropGossip() {
	w.drop("gossip", isGossip)
}

func isGossip(p simnet.Packet) bool {
	return p.To.Port() == gossipPort || p.From.Port() == gossipPort
}

// writeLargeValue writes an entry that does not fit into one packet, and returns its key.
func (w *world) writeLargeValue(through *agent) []byte {
	w.t.Helper()
	key := []byte("everybody@example.com")
	value := bytes.Repeat([]byte("member@example.com, "), 200)
	node := through.node
	err := w.command(writeTimeout, func(ctx context.Context) error { return w.checker.writer.write(ctx, node, key, value) })
	if err != nil {
		w.t.Fatal(err)
	}
	return key
}

// warningsOf returns the warnings and the faults in the status of an agent, one on each line.
func warningsOf(a *agent) string {
	status := a.node.Status()
	return strings.Join(slices.AppendSeq(status.Warnings, maps.Values(status.Faults)), "\n")
}

// awaitWarning waits until one line of an agent's warnings has all the words, and fails if that takes longer than limit.
func (w *world) awaitWarning(a *agent, limit time.Duration, words ...string) {
	w.t.Helper()
	for end := time.Now().Add(limit); time.Now().Before(end); w.run(tick) {
		for line := range strings.Lines(warningsOf(a)) {
			if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
				return
			}
		}
	}
	w.t.Fatalf("%s does not warn of %q within %v", a, words, limit)
}

func (w *world) awaitNoWarnings() {
	w.t.Helper()
	w.await("no node warns", func() bool {
		return !slices.ContainsFunc(w.running(), func(a *agent) bool { return warningsOf(a) != "" })
	})
}

// TestLink_DropsLargePackets ensures that a node behind a link with too small an MTU defers lookups once it is behind, also after
// a restart, and that both ends name the node, the port and the cause.
func TestLink_DropsLargePackets(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found()
		w.checker.awaitConvergence()
		leader := w.leader()
		victim := w.followers()[0]
		w.dropLargePackets(victim)
		key := w.writeLargeValue(leader)
		w.run(staleLimit)
		if answersNotFound(victim.node, key) {
			w.t.Fatalf("%s answers from outdated tables", victim)
		}
		w.awaitWarning(leader, 15*time.Second, victim.name, "7950", "MTU")
		w.awaitWarning(victim, 15*time.Second, victim.name, "7950", "MTU")

		w.kill(victim)
		w.start(victim)
		w.awaitWarning(victim, 30*time.Second, victim.name, leader.name, "7950", "MTU")
		w.awaitWarning(leader, 30*time.Second, victim.name, "7950", "MTU")
		if err := victim.node.CheckServing(table); !errors.Is(err, dict.ErrRetry) {
			w.t.Errorf("after the restart: %v", err)
		}

		w.heal()
		w.checker.awaitConvergence()
		w.awaitNoWarnings()
	})
}

// TestLink_InboundBlocked ensures that a node which the leader cannot reach serves for as long as no table changes, and no longer.
func TestLink_InboundBlocked(t *testing.T) {
	for name, gossipToo := range map[string]bool{"raft port": false, "both ports": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				w.found()
				w.checker.writer.paused = true
				w.run(2 * time.Second)
				leader := w.leader()
				victim := w.followers()[0]
				ip := victim.ip
				w.drop("packets to the ports of "+victim.name, func(p simnet.Packet) bool {
					return p.To.Addr() == ip && (p.To.Port() == raftPort || gossipToo && p.To.Port() == gossipPort)
				})
				w.run(20 * time.Second)
				if err := victim.node.CheckServing(table); err != nil {
					w.t.Errorf("although nothing has changed: %v", err)
				}
				key := w.writeLargeValue(leader)
				w.run(3 * time.Second)
				if answersNotFound(victim.node, key) {
					w.t.Errorf("%s answers from outdated tables", victim)
				}
				if err := victim.node.CheckServing(table); !errors.Is(err, cluster.ErrCannotCatchUp) {
					w.t.Errorf("%s does not allow the rule for stale tables: %v", victim, err)
				}
				w.requireOutage(victim, "no contact with a leader")
				if !gossipToo {
					w.awaitWarning(leader, tick, victim.name, "7950", "firewall")
					w.awaitWarning(victim, tick, victim.name, "7950", "firewall")
				}
			})
		})
	}
}

// TestLink_FollowerCannotReachLeader ensures that both ends report a follower whose writes cannot reach the leader.
func TestLink_FollowerCannotReachLeader(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found()
		w.checker.awaitConvergence()
		leader := w.leader()
		victim := w.followers()[0]
		w.drop("packets from "+victim.name+" to the leader's port", func(p simnet.Packet) bool {
			return isBetween(p, victim, leader) && p.To.Port() == raftPort
		})
		w.awaitWarning(leader, 14*time.Second, victim.name, leader.name, "7950", "firewall")
		w.awaitWarning(victim, 4*time.Second, victim.name, leader.name, "7950", "firewall")
		w.heal()
		w.awaitNoWarnings()
	})
}

// TestLookups_QuorumLostDuringWrite ensures that the survivors keep serving, although one of them has missed the last write.
func TestLookups_QuorumLostDuringWrite(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 5, voters: 5}, func(w *world) {
		w.found()
		w.checker.awaitConvergence()
		leader := w.leader()
		followers := w.followers()
		w.partition(followers[0])
		w.writeLargeValue(leader)
		w.kill(leader, followers[2], followers[3])
		w.heal()
		for range 80 {
			w.run(tick)
			for _, a := range followers[:2] {
				if status := a.node.Status(); !status.Ready {
					w.t.Fatalf("%s: %s", a, status.NotReady)
				}
			}
		}
	})
}

// TestLookups_ClusterIDNotSaved ensures that a node learns that it is behind even if it was stopped in the second before it saves
// the id of its cluster.
func TestLookups_ClusterIDNotSaved(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 5, voters: 5}, func(w *world) {
		w.found()
		w.checker.awaitConvergence()
		leader := w.leader()
		followers := w.followers()
		behind := followers[0]
		w.kill(behind)
		if err := os.Remove(store.Dir(behind.dir).Path(store.ClusterFile)); err != nil {
			w.t.Fatal(err)
		}
		key := w.writeLargeValue(leader)
		w.run(time.Second)
		w.kill(leader, followers[2], followers[3])
		w.start(behind)
		w.run(10 * time.Second)
		if answersNotFound(behind.node, key) {
			w.t.Errorf("%s answers from outdated tables", behind)
		}
	})
}

// TestLookups_FullDisk ensures that a node which cannot store entries returns those that it has, but does not deny newer ones.
func TestLookups_FullDisk(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		disks := w.foundOnFaultyDisks()
		w.checker.awaitConvergence()
		full := w.followers()[0]
		disks[full.name].Fail(syscall.ENOSPC)
		key := w.writeLargeValue(w.leader())
		w.run(staleLimit)
		if answersNotFound(full.node, key) {
			w.t.Errorf("%s denies an acknowledged write", full)
		}
		if err := full.node.CheckServing(table); err != nil {
			w.t.Errorf("%s does not return the entries that it has: %v", full, err)
		}
		w.requireOutage(full, "disk")
		disks[full.name].Heal()
		w.checker.awaitConvergence()
	})
}

// requireOutage fails unless a node reports an outage whose reason has some words.
func (w *world) requireOutage(a *agent, words string) {
	w.t.Helper()
	if outage, _ := a.node.Outage(); !strings.Contains(outage.Reason, words) {
		w.t.Errorf("%s reports the outage %+v, want %q", a, outage, words)
	}
}

// TestOutage_Election ensures that the tables do not become stale when the leader falls silent, except on that node.
func TestOutage_Election(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found()
		w.checker.awaitConvergence()
		leader := w.leader()
		followers := w.followers()
		w.drop("all packets of the leader", func(p simnet.Packet) bool {
			return p.From.Addr() == leader.ip || p.To.Addr() == leader.ip
		})
		for end := time.Now().Add(8 * time.Second); time.Now().Before(end); w.run(tick) {
			for _, follower := range followers {
				if outage, isCutOff := follower.node.Outage(); isCutOff {
					w.t.Fatalf("%s reports the outage %+v", follower, outage)
				}
			}
		}
		w.requireOutage(leader, "no contact with a leader")
	})
}

// TestStatus_FullDisk ensures that nodes whose raft waits for the disk report the leader that the others have elected since, and
// that a former leader no longer claims to be in contact with one.
func TestStatus_FullDisk(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 5, voters: 5}, func(w *world) {
		disks := w.foundOnFaultyDisks()
		w.checker.awaitConvergence()
		former := w.leader()
		full := []*agent{w.followers()[0], former}
		for _, a := range full {
			disks[a.name].Fail(syscall.ENOSPC)
			w.run(2 * time.Second)
		}
		w.run(15 * time.Second)

		var leaders []string
		for _, a := range w.running() {
			if a.node.Status().State == "leader" {
				leaders = append(leaders, a.name)
			}
		}
		if len(leaders) != 1 || leaders[0] == former.name {
			w.t.Fatalf("%v claim to lead", leaders)
		}
		for _, a := range full {
			status := a.node.Status()
			if status.Leader != leaders[0] || status.Staleness < 15*time.Second || status.Staleness > 20*time.Second {
				w.t.Errorf("%s names the leader %q, with the last contact %v ago", a, status.Leader, status.Staleness)
			}
			if warnings := warningsOf(a); strings.Contains(warnings, "not receiving") {
				w.t.Errorf("%s blames the others: %s", a, warnings)
			}
			members, err := a.node.Members(w.t.Context())
			if err != nil || slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Leader != (m.Name == leaders[0]) }) {
				w.t.Errorf("%s lists %+v, %v", a, members, err)
			}
		}
		for _, a := range full {
			disks[a.name].Heal()
		}
		w.checker.awaitConvergence()
	})
}

// TestStatus_UnresolvedJoinName ensures that a join name without an address is reported, although the node does not need it.
func TestStatus_UnresolvedJoinName(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		const name = "mx4.example"
		a := w.found(func(cfg *cluster.Config) { cfg.Join = append(cfg.Join, name) })[0]
		w.awaitWarning(a, tick, name, "does not resolve")
		w.network.SetName(name, a.ip.String())
		w.awaitNoWarnings()
		w.network.SetName(name)
		w.awaitWarning(a, 70*time.Second, name, "does not resolve")
	})
}

// TestStatus_TwoZones ensures that voters in two zones get a note but no warning, and voters in three zones get neither.
func TestStatus_TwoZones(t *testing.T) {
	t.Parallel()
	inZone := func(zone string) edit {
		return func(cfg *cluster.Config) { cfg.Zone = zone }
	}
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		a := w.found(inZone("east"))[0]
		w.awaitNoWarnings()
		w.start(w.newAgent(w.newIP(0), inZone("west")))
		w.awaitNote(a, "two zones (2 in east, 1 in west)")
		w.awaitNoWarnings()
		w.start(w.newAgent(w.newIP(0), inZone("north")))
		w.await("the note has ended", func() bool { return len(a.node.Status().Notes) == 0 })
		w.awaitNoWarnings()
	})
}

// TestStatus_EvenVoters ensures that a healthy cluster with an even number of voters gets a note but no warning.
func TestStatus_EvenVoters(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 2, voters: 5}, func(w *world) {
		a := w.found()[0]
		w.awaitNote(a, "2 voters")
		w.awaitNoWarnings()
		w.start(w.newAgent(w.newIP(0)))
		w.await("the note has ended", func() bool { return len(a.node.Status().Notes) == 0 })
		w.start(w.newAgent(w.newIP(0)))
		w.awaitNote(a, "4 voters")
		w.awaitNoWarnings()
	})
}

func (w *world) awaitNote(a *agent, text string) {
	w.t.Helper()
	w.await("a note says "+text, func() bool {
		return strings.Contains(strings.Join(a.node.Status().Notes, "\n"), text)
	})
}
