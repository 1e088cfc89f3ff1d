package simulation

import (
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
)

// TestLeaveOnStop_ReplaceAll ensures that all old containers can stop together as soon as the new ones are ready.
func TestLeaveOnStop_ReplaceAll(t *testing.T) {
	t.Parallel()
	simulate(t, site{roundTrip: 300 * time.Millisecond, expect: 3, voters: 3}, func(w *world) {
		old := w.found()
		fresh := []*agent{w.newAgent(w.newIP(1)), w.newAgent(w.newIP(0)), w.newAgent(w.newIP(1))}
		w.start(fresh...)
		w.awaitReady(fresh...)
		if err := errors.Join(w.leaveOnStop(old...)...); err != nil {
			w.t.Fatal(err)
		}
		w.checker.awaitConvergence()
		if voters := w.leader().node.Status().Voters; !slices.Equal(voters, []string{"n4", "n5", "n6"}) {
			w.t.Errorf("voters %v", voters)
		}
	})
}

// TestLeaveOnStop_WaitsForQuorum ensures that a node whose departure would lose quorum keeps trying: it fails at the end of the
// grace period, or succeeds if the missing voter comes back in time.
func TestLeaveOnStop_WaitsForQuorum(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		w.found()
		followers := w.followers()
		missing, leaving := followers[0], followers[1]
		w.partition(missing)
		w.run(30 * time.Second)

		began := time.Now()
		if err := w.leaveOnStop(leaving)[0]; err == nil || time.Since(began) < cluster.DefaultLeaveTimeout {
			w.t.Fatalf("after %v: %v", time.Since(began), err)
		}
		w.awaitWrite()

		healed := links{}
		time.AfterFunc(10*time.Second, func() { w.network.SetPolicy(healed.route) })
		if err := w.leaveOnStop(leaving)[0]; err != nil {
			w.t.Fatal(err)
		}
	})
}

// TestLeaveOnStop_Everybody ensures that when all nodes stop together, all but the last one leave without delay.
func TestLeaveOnStop_Everybody(t *testing.T) {
	t.Parallel()
	simulate(t, site{roundTrip: 40 * time.Millisecond, expect: 3, voters: 3}, func(w *world) {
		began := time.Now()
		errs := w.leaveOnStop(w.found()...)
		errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
		if len(errs) != 1 || !errors.Is(errs[0], cluster.ErrLastMember) || time.Since(began) > 10*time.Second {
			w.t.Errorf("after %v: %v", time.Since(began), errs)
		}
	})
}

// TestLeaveOnStop_SuccessorNotAdmitted ensures that the only member hands its tables to a node that has just found it.
func TestLeaveOnStop_SuccessorNotAdmitted(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 1, voters: 3}, func(w *world) {
		old := w.found()[0]
		w.awaitWrite()
		w.drop("packets to the raft ports, which delays the admission", func(p simnet.Packet) bool { return p.To.Port() == raftPort })
		w.start(w.newAgent(w.newIP(0)))
		w.run(tick)
		healed := links{}
		time.AfterFunc(2*time.Second, func() { w.network.SetPolicy(healed.route) })
		if err := w.leaveOnStop(old)[0]; err != nil {
			w.t.Fatal(err)
		}
		w.checker.awaitConvergence()
	})
}

// TestAddress_Reused ensures that a node remains a voter when a new node gets its address, and serves again from elsewhere.
func TestAddress_Reused(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		rescheduled := w.found()[2]
		id := rescheduled.id
		w.stop(rescheduled)
		fresh := w.newAgent(rescheduled.ip)
		w.start(fresh)
		w.awaitReady(fresh)
		w.awaitWrite()

		rescheduled.ip = w.newIP(0)
		w.start(rescheduled)
		w.checker.awaitConvergence()
		if status := rescheduled.node.Status(); status.ID != id || status.Role != cluster.RoleVoter {
			w.t.Errorf("it is the %s %s, and was the voter %s", status.Role, status.ID, id)
		}
	})
}

// TestAddress_Swapped ensures that two nodes can swap their addresses, and that the configuration records it: after a restart
// of all nodes without gossip, raft still finds them.
func TestAddress_Swapped(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		all := w.found()
		w.kill(all[0], all[1])
		all[0].ip, all[1].ip = all[1].ip, all[0].ip
		w.start(all[0], all[1])
		w.checker.awaitConvergence()
		w.run(5 * time.Second)

		w.kill(all...)
		w.dropGossip()
		w.start(all[0], all[1])
		w.checker.awaitConvergence()
	})
}
