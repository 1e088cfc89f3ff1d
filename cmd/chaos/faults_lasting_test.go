package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
)

const (
	leaderStop = 8 * time.Second  // the other nodes elect a leader and write meanwhile
	silence    = 15 * time.Second // several requests to a silent host time out meanwhile
)

// lastingFaults returns faults that the cluster must work with. Each lasts until the nodes have answered steadily, so its end
// cannot help a node that never becomes ready. Each comes alone, because a second fault could take the leader away.
func lastingFaults(m means) []fault {
	faults := []fault{{"quick-restart", alone, 4, quickRestart}, {"stopped-leader", alone, 4, stoppedLeader}}
	if m.namespaces {
		faults = append(faults, fault{"closed-to-relay", alone, 4, closedToRelay}, fault{"closed-leader", alone, 4, closedLeader},
			fault{"two-silent", alone, 4, twoSilent}, fault{"new-address", alone, 4, newAddress})
	}
	if m.disks {
		faults = append(faults, fault{"slow-disk", alone, 4, slowDisk}, fault{"slow-disk-restart", alone, 4, slowDiskRestart})
	}
	return faults
}

// except returns all nodes but the given ones.
func (s *site) except(nodes ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return slices.Contains(nodes, n) })
}

// quickRestart starts an agent again at once, so that messages for the former process reach the new one.
func quickRestart(r *rand.Rand) act {
	v, times, alive := drawVictim(r), 1+r.IntN(3), randomDuration(r, 300*time.Millisecond, 1500*time.Millisecond)
	return act{fmt.Sprintf("%s %d times, alive %v", v, times, alive), func(ctx context.Context, l *load) error {
		n := v.find(ctx, l.s)
		for range times {
			wait.Sleep(ctx, alive)
			if err := restartNodes(ctx, l, []*node{n}, 0, (*node).kill); err != nil {
				return err
			}
		}
		l.awaitAnswers(ctx, l.s.nodes, demand{readyLimit, steadyFor})
		return nil
	}}
}

// stoppedLeader stops the leader until it is deposed and lacks a write that is older than staleLimit.
func stoppedLeader(*rand.Rand) act {
	return act{fmt.Sprintf("for at least %v", leaderStop), func(ctx context.Context, l *load) error {
		n := l.s.leader(ctx)
		if err := n.freeze(); err != nil {
			return err
		}
		l.s.record.step("  %s is stopped", n.name)
		stopped := time.Now()
		err := l.awaitWrites(ctx, l.s.except(n))
		wait.Sleep(ctx, max(leaderStop-time.Since(stopped), staleLimit+500*time.Millisecond))
		var asker sync.WaitGroup
		defer asker.Wait()
		asker.Go(func() { l.awaitAnswers(ctx, l.s.nodes, demand{readyLimit, steadyFor}) })
		wait.Sleep(ctx, 100*time.Millisecond) // a client waits already when the agent wakes
		l.s.record.step("  %s wakes", n.name)
		return errors.Join(err, n.thaw())
	}}
}

// closedToRelay closes the leader's ports for one follower, which restarts. The leader still reaches the follower.
func closedToRelay(r *rand.Rand) act {
	v, away := victim{number: r.IntN(nodeCount - 1)}, randomDuration(r, 0, 5*time.Second)
	return act{fmt.Sprintf("%s, away %v", v, away), func(ctx context.Context, l *load) error {
		leader := l.s.leader(ctx)
		n := l.s.except(leader)[v.number]
		defer l.s.network.heal()
		l.s.network.change(func(from, to int) bool { return from == n.number && to == leader.number },
			func(r *rule) { r.closed = true })
		l.s.record.step("  the ports of %s are closed for %s", leader.name, n.name)
		if err := restartNodes(ctx, l, []*node{n}, away, (*node).kill); err != nil {
			return err
		}
		// If n is elected, it cannot reach the former leader.
		l.awaitAnswers(ctx, l.s.except(leader), demand{readyLimit, steadyFor})
		return nil
	}}
}

// closedLeader closes the leader's ports for all nodes, and restarts a follower. The followers must answer and accept writes.
func closedLeader(r *rand.Rand) act {
	v, away := victim{number: r.IntN(nodeCount - 1)}, randomDuration(r, 0, 5*time.Second)
	return act{fmt.Sprintf("%s away %v", v, away), func(ctx context.Context, l *load) error {
		leader := l.s.leader(ctx)
		others := l.s.except(leader)
		defer l.s.network.heal()
		l.s.network.change(func(_, to int) bool { return to == leader.number }, func(r *rule) { r.closed = true })
		l.s.record.step("  the ports of %s are closed", leader.name)
		if err := restartNodes(ctx, l, []*node{others[v.number]}, away, (*node).kill); err != nil {
			return err
		}
		l.awaitAnswers(ctx, others, demand{readyLimit, steadyFor})
		return l.awaitWrites(ctx, others)
	}}
}

// twoSilent drops all packets of two followers. The other nodes must not defer a single lookup.
func twoSilent(r *rand.Rand) act {
	who := r.Perm(nodeCount - 1)
	return act{fmt.Sprintf("followers %d and %d for %v", who[0]+1, who[1]+1, silence), func(ctx context.Context, l *load) error {
		followers := l.s.except(l.s.leader(ctx))
		silent := []*node{followers[who[0]], followers[who[1]]}
		defer l.s.network.heal()
		for _, n := range silent {
			l.s.network.change(func(from, to int) bool { return from == n.number || to == n.number }, func(r *rule) { r.cut = true })
		}
		l.awaitAnswers(ctx, l.s.except(silent...), demand{steady: silence})
		return l.awaitWrites(ctx, l.s.except(silent...))
	}}
}

// newAddress restarts one or two agents on other ports, and then on their own again. Half of the time the old ports are silent,
// as those of a host that is gone.
func newAddress(r *rand.Rand) act {
	who, away, silent := randomNodes(r, 1+r.IntN(2)), randomDuration(r, 0, 12*time.Second), r.IntN(2) == 0
	return act{fmt.Sprintf("%s, away %v, old ports silent %t", namesOf(who), away, silent), func(ctx context.Context, l *load) error {
		defer l.s.network.heal()
		for _, shift := range []int{10, 0} {
			l.s.network.change(func(_, to int) bool { return slices.Contains(who, to) },
				func(r *rule) { r.closed = silent && shift != 0 })
			for _, n := range l.pick(who) {
				n.args[slices.Index(n.args, "--bind")+1] = fmt.Sprint(nodeIP(n.number), ":", peerPort+shift)
				n.args[slices.Index(n.args, "--gossip")+1] = fmt.Sprint(nodeIP(n.number), ":", gossipPort+shift)
			}
			if err := restartNodes(ctx, l, l.pick(who), away, (*node).kill); err != nil {
				return err
			}
			l.awaitAnswers(ctx, l.s.nodes, demand{readyLimit, 2 * steadyFor})
		}
		return nil
	}}
}

// slowDisk slows down the disk of one node.
func slowDisk(r *rand.Rand) act {
	v := drawVictim(r)
	return act{v.String(), func(ctx context.Context, l *load) error {
		n := v.find(ctx, l.s)
		n.disk.setBehavior(diskBehavior{slow: true})
		defer n.disk.setBehavior(diskBehavior{})
		l.awaitAnswers(ctx, l.s.nodes, demand{readyLimit, 2 * steadyFor})
		return nil
	}}
}

// slowDiskRestart restarts a follower on a slow disk. Half of the time, the other disks are slow too.
func slowDiskRestart(r *rand.Rand) act {
	v, away, everywhere := victim{number: r.IntN(nodeCount - 1)}, randomDuration(r, 0, 5*time.Second), r.IntN(2) == 0
	return act{fmt.Sprintf("%s, away %v, all disks slow %t", v, away, everywhere), func(ctx context.Context, l *load) error {
		n := v.find(ctx, l.s)
		if err := n.kill(); err != nil {
			return err
		}
		for _, each := range l.s.nodes {
			each.disk.setBehavior(diskBehavior{slow: everywhere || each == n})
			defer each.disk.setBehavior(diskBehavior{})
		}
		wait.Sleep(ctx, away)
		l.s.record.step("  start %s", n.name)
		if err := n.start(); err != nil {
			return err
		}
		l.awaitAnswers(ctx, l.s.nodes, demand{readyLimit, steadyFor})
		return nil
	}}
}

// awaitWrites waits until each of the nodes has acknowledged a write.
func (l *load) awaitWrites(ctx context.Context, nodes []*node) error {
	return until(ctx, l.s.recoveryLimit(readyLimit), func() error {
		for _, n := range nodes {
			c := l.s.session(n, "awaiter")
			out := c.update(savedTable, "probe-"+n.name, fmt.Sprint(l.s.record.now()))
			c.close()
			if out != done {
				return fmt.Errorf("a write through %s ends with %q while the fault lasts", n.name, out)
			}
		}
		return nil
	})
}
