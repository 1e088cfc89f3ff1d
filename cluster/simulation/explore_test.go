package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

const (
	quickScenarios = 4
	maxAgents      = 7 // that have a disk, except during a replacement
)

// TestExplore ensures that random membership changes and failures violate none of the invariants in the package comment.
func TestExplore(t *testing.T) {
	first := numberFromEnv(t, "EXPLORE_SEED", 1)
	count := numberFromEnv(t, "EXPLORE_SCENARIOS", quickScenarios)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			if seed > first {
				testkit.Long(t)
			}
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			simulate(t, randomSite(random), func(w *world) {
				e := &explorer{world: w, random: random}
				e.explore()
			})
		})
	}
}

func numberFromEnv(t *testing.T, name string, fallback uint64) uint64 {
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return number
}

func randomSite(random *rand.Rand) site {
	return site{
		roundTrip:   oneOf[time.Duration](random, 0, 2, 40, 150, 300) * time.Millisecond,
		expect:      oneOf(random, 1, 3, 3, 3),
		voters:      oneOf(random, 3, 5),
		removeAfter: oneOf(random, 0, 0, 0, 10*time.Second),
	}
}

func oneOf[T any](random *rand.Rand, choices ...T) T {
	return choices[random.IntN(len(choices))]
}

// An explorer takes random steps. A step whose precondition does not hold does nothing.
type explorer struct {
	*world
	random *rand.Rand
}

func (e *explorer) explore() {
	steps := []func(){
		e.startSome, e.startSome,
		e.stopOne, e.stopOne,
		e.switchOver,
		e.joinSome, e.joinSome,
		e.leaveOne,
		e.removeOne,
		e.replaceDisk,
		e.replaceAll,
		e.moveOne,
		e.reuseAddress,
		e.partitionOrHeal,
		e.mistakeSecret,
	}
	e.found()
	for range 5 + e.random.IntN(6) {
		before := len(e.steps)
		for len(e.steps) == before {
			oneOf(e.random, steps...)()
		}
		e.run(oneOf(e.random, 0, 100*time.Millisecond, time.Second, 3*time.Second, 12*time.Second))
		if e.random.IntN(2) == 0 {
			e.requireLeader()
		}
	}
	e.heal()
	e.restart(e.inState(stopped)...)
	e.checker.awaitConvergence()
}

// requireLeader waits for an acknowledged write for as long as a majority of the voters is connected.
func (e *explorer) requireLeader() {
	now := time.Now()
	e.await("a connected majority of the voters elects a leader and commits a write", func() bool {
		return e.checker.writer.succeededSince(now) || !e.checker.hasConnectedQuorum()
	})
}

// some returns between one and limit of the agents, or none if there are none.
func (e *explorer) some(agents []*agent, limit int) []*agent {
	e.random.Shuffle(len(agents), func(i, j int) {
		agents[i], agents[j] = agents[j], agents[i]
	})
	return agents[:min(len(agents), 1+e.random.IntN(limit))]
}

// restart starts agents. Those that have never joined keep their bootstrap_expect only if they can reach the cluster, because
// otherwise they would be right to form a new one.
func (e *explorer) restart(agents ...*agent) {
	var searching bool
	for _, a := range agents {
		e.setPower(a.ip, true)
		a.edits = nil
		if e.reachesCluster(a.ip) {
			searching = searching || !a.wasReady
		} else {
			a.edits = []edit{func(cfg *cluster.Config) { cfg.BootstrapExpect = 0 }}
		}
	}
	for _, a := range agents {
		e.record("start %s at %s", a, a.ip)
		err := e.open(a)
		if errors.Is(err, clustererr.ErrRefused) && a.mayEnd {
			e.destroy(a)
		} else if err != nil {
			e.t.Fatalf("%s does not start: %v", a, err)
		}
	}
	if searching {
		e.run(2 * time.Second) // The cluster must stay reachable while they look for it.
	}
}

// reachesCluster reports whether a host is connected to an established member.
func (e *explorer) reachesCluster(ip netip.Addr) bool {
	return slices.ContainsFunc(e.running(), func(a *agent) bool {
		return a.wasReady && !a.mayEnd && a.node.Status().Role == cluster.RoleVoter && e.links.connects(ip, a.ip)
	})
}

func (e *explorer) startSome() {
	e.restart(e.some(e.inState(stopped), 3)...)
}

func (e *explorer) stopOne() {
	for _, a := range e.some(e.running(), 1) {
		e.halt(a)
	}
}

// halt stops, kills or crashes an agent.
func (e *explorer) halt(a *agent) {
	kill := func(a *agent) { e.kill(a) }
	oneOf(e.random, e.stop, kill, e.crash)(a)
}

// switchOver ends the oldest agents and starts those that were down, so that the cluster depends on outdated nodes.
func (e *explorer) switchOver() {
	down := e.inState(stopped)
	up := e.running()
	if len(down) == 0 || len(up) < 2 {
		return
	}
	for _, a := range up[:len(up)/2] {
		e.halt(a)
	}
	e.restart(down...)
	e.requireLeader()
}

func (e *explorer) hasRoomFor(count int) bool {
	return len(e.running())+len(e.inState(stopped))+count <= maxAgents
}

// joinSome starts new nodes together in one data centre, with the configuration of the others.
func (e *explorer) joinSome() {
	count := 1 + e.random.IntN(3)
	if !e.hasRoomFor(count) {
		return
	}
	centre := e.random.IntN(2)
	var agents []*agent
	for range count {
		agents = append(agents, e.newAgent(e.newIP(centre)))
	}
	e.restart(agents...)
}

func (e *explorer) leaveOne() {
	for _, a := range e.some(e.running(), 1) {
		if !e.survivesLossOf(a) {
			return
		}
		e.record("leave %s", a)
		a.mayEnd = true
		err := e.command(10*time.Second, a.node.Leave)
		e.record("  result: %v", err)
	}
}

func (e *explorer) removeOne() {
	down := e.some(e.inState(stopped), 1)
	up := e.some(e.running(), 1)
	if len(down) == 0 || len(up) == 0 {
		return
	}
	e.record("remove %s through %s", down[0], up[0])
	down[0].mayEnd = true
	node := up[0].node
	err := e.command(10*time.Second, func(ctx context.Context) error { return node.Remove(ctx, down[0].name) })
	e.record("  result: %v", err)
}

// survivesLossOf reports whether the disks of the other agents are a quorum. Operators must not destroy more.
func (e *explorer) survivesLossOf(lost *agent) bool {
	others := slices.DeleteFunc(slices.Clone(e.agents), func(a *agent) bool { return a == lost || a.state == gone || a.mayEnd })
	return e.checker.isQuorum(others)
}

// replaceDisk installs a host again: it keeps its name, perhaps its address, and has an empty disk.
func (e *explorer) replaceDisk() {
	old := oneOf(e.random, e.agents...)
	if old.state == gone || !e.survivesLossOf(old) {
		return
	}
	e.record("replace the disk of %s", old)
	e.destroy(old)
	fresh := e.newAgent(oneOf(e.random, old.ip, e.newIP(e.random.IntN(2))))
	fresh.name = old.name
	fresh.mayEnd = old.mayEnd // A request to remove the name may still be under way.
	e.restart(fresh)
}

// replaceAll replaces the containers of a healthy cluster: new ones start, and once they are ready the old ones stop together.
func (e *explorer) replaceAll() {
	old := e.running()
	if len(e.inState(stopped)) > 0 || e.links.cutOff != nil || len(old) > 5 || !e.allMembersRun() {
		return
	}
	var fresh []*agent
	for i := range 3 {
		fresh = append(fresh, e.newAgent(e.newIP(i%2)))
	}
	e.restart(fresh...)
	e.awaitReady(fresh...)
	if err := errors.Join(e.leaveOnStop(old...)...); err != nil {
		e.t.Fatalf("not all old containers have left: %v", err)
	}
	e.awaitWrite()
}

// allMembersRun reports whether the running agents are ready, and are all the members that there are.
func (e *explorer) allMembersRun() bool {
	agents := e.running()
	return len(agents) > 0 && !slices.ContainsFunc(agents, func(a *agent) bool {
		status := a.node.Status()
		return !a.isReady() || a.mayEnd || len(status.Alive)+len(status.Failed) != len(agents) || !e.checker.isQuorum(agents)
	})
}

// moveOne reschedules a node with its disk to a new address, or swaps the addresses of two nodes.
func (e *explorer) moveOne() {
	moving := e.some(slices.Concat(e.running(), e.inState(stopped)), 2)
	for _, a := range moving {
		if a.state == running {
			e.halt(a)
		}
	}
	moving = slices.DeleteFunc(moving, func(a *agent) bool { return a.state != stopped })
	switch len(moving) {
	case 1:
		moving[0].ip = e.newIP(e.random.IntN(2))
	case 2:
		moving[0].ip, moving[1].ip = moving[1].ip, moving[0].ip
	}
	e.restart(moving...)
}

// reuseAddress gives the address of a node that is down to a new node. The old one starts elsewhere later.
func (e *explorer) reuseAddress() {
	if !e.hasRoomFor(1) {
		return
	}
	for _, old := range e.some(e.inState(stopped), 1) {
		fresh := e.newAgent(old.ip)
		old.ip = e.newIP(e.random.IntN(2))
		e.record("%s gets the address of %s", fresh, old)
		e.restart(fresh)
	}
}

// mistakeSecret restarts a node of a healthy cluster with the wrong secret, and again with the right one once it is far behind.
func (e *explorer) mistakeSecret() {
	if e.links.cutOff != nil || !e.allMembersRun() {
		return
	}
	a := oneOf(e.random, e.running()...)
	e.halt(a)
	if a.state != stopped {
		return
	}
	e.record("give %s the wrong secret", a)
	a.edits = []edit{withSecrets(trust.NewSecret())}
	e.start(a)
	e.run(behindMargin + 3*time.Second)
	e.halt(a)
	e.restart(a)
}

func (e *explorer) partitionOrHeal() {
	if e.links.cutOff != nil {
		e.heal()
	} else if len(e.running()) > 1 {
		e.partition(e.some(e.running(), 3)...)
	}
}
