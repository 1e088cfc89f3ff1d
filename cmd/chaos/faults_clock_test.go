package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"postraft/dict/base/wait"
)

func clockFaults() []fault {
	return []fault{
		{name: "clock", kind: ofClock, weight: 5, draw: oneWrongClock},
		{name: "clocks", kind: ofClock, weight: 2, draw: severalWrongClocks},
		{name: "clock-leads", kind: alone, weight: 3, draw: wrongClockLeads},
	}
}

// randomOffset returns the error of a clock, between seconds and years.
func randomOffset(r *rand.Rand) time.Duration {
	scales := []time.Duration{10 * time.Second, time.Hour, 36 * time.Hour, 60 * 24 * time.Hour, 3 * 365 * 24 * time.Hour}
	scale := scales[r.IntN(len(scales))]
	return randomDuration(r, -scale, scale).Truncate(time.Second)
}

// setClocks makes the clocks of nodes differ from the right time by offset.
func setClocks(offset time.Duration, nodes ...*node) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.clock.set(offset))
	}
	return errors.Join(errs...)
}

// oneWrongClock makes one clock jump, and jump back later.
func oneWrongClock(r *rand.Rand) act {
	v := drawVictim(r)
	offset := randomOffset(r)
	duration := randomDuration(r, time.Second, 10*time.Second)
	run := func(ctx context.Context, l *load) error {
		n := v.find(ctx, l.s)
		err := setClocks(offset, n)
		wait.Sleep(ctx, duration)
		return errors.Join(err, setClocks(0, n))
	}
	return act{what: fmt.Sprintf("%s wrong by %v for %v", v, offset, duration), run: run}
}

// severalWrongClocks gives several clocks the same error. They may be most of those that run, so I17 is suspended.
func severalWrongClocks(r *rand.Rand) act {
	who := randomNodes(r, 2+r.IntN(nodeCount-1))
	offset := randomOffset(r)
	duration := randomDuration(r, time.Second, 10*time.Second)
	run := func(ctx context.Context, l *load) error {
		l.expiries.suspend()
		err := setClocks(offset, l.pick(who)...)
		wait.Sleep(ctx, duration)
		return errors.Join(err, setClocks(0, l.pick(who)...))
	}
	return act{what: fmt.Sprintf("%s wrong by %v for %v", namesOf(who), offset, duration), run: run}
}

// wrongClockLeads restarts a node with a wrong clock, makes it the leader, and has it hand over again. The others must answer every
// lookup meanwhile.
func wrongClockLeads(r *rand.Rand) act {
	number := r.IntN(nodeCount)
	offset := randomOffset(r)
	run := func(ctx context.Context, l *load) error {
		n := l.s.nodes[number]
		err := errors.Join(setClocks(offset, n), restartNodes(ctx, l, []*node{n}, 0, (*node).terminate))
		if err != nil {
			return err
		}
		if err := until(ctx, healTimeout, func() error { return l.serves(ctx) }); err != nil {
			return err
		}
		return errors.Join(l.leadFor(ctx, n, longestLifetime), setClocks(0, n))
	}
	return act{what: fmt.Sprintf("n%d wrong by %v", number+1, offset), run: run}
}

// leadFor makes a node the leader for some time, and checks I16 on the others during both handovers.
func (l *load) leadFor(ctx context.Context, n *node, duration time.Duration) error {
	others := l.s.except(n)
	var asker sync.WaitGroup
	defer asker.Wait()
	asker.Go(func() { l.awaitAnswers(ctx, others, demand{steady: duration + 3*time.Second}) })

	handOver := func(to *node) error {
		l.s.record.step("  hand over to %s", to.name)
		return until(ctx, healTimeout, func() error { return to.admin(adminTimeout).TransferLeader(ctx, to.name) })
	}
	if err := handOver(n); err != nil {
		return err
	}
	wait.Sleep(ctx, duration)
	return handOver(others[0])
}
