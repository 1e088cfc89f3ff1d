package chaos

import (
	"context"
	"sync"
	"time"

	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
)

const (
	staleLimit = 4500 * time.Millisecond // age of a write that a node must know; the agent's own bound is 4 s
	readyLimit = 25 * time.Second        // until a node has stopped to answer RETRY
	steadyFor  = 6 * time.Second         // longer than staleLimit, so that a node that falls behind shows it
)

// A demand says how a node must answer lookups while a fault lasts.
type demand struct {
	within time.Duration // the node may fail to answer only for this long; 0 means never
	steady time.Duration // the node must then answer every lookup for this long
}

// recoveryLimit returns how long nodes may take to answer again while a fault lasts. Beside other tests, a starved leader can lose its
// leadership, and an election on slow disks takes many rounds. Such a run therefore only demands that the nodes recover at all.
// TestNode_SilentHosts and TestClock_Handovers below cluster check on the simulated clock that no lookup is deferred.
func (s *site) recoveryLimit(promised time.Duration) time.Duration {
	if s.isAlone {
		return promised
	}
	return testkit.LongPatience
}

// awaitAnswers checks I15 and I16 on nodes that a leader can reach. It returns when all have met the demand, or the run ends.
func (l *load) awaitAnswers(ctx context.Context, nodes []*node, d demand) {
	var askers sync.WaitGroup
	for _, n := range nodes {
		askers.Go(func() { l.awaitAnswersOf(ctx, n, d) })
	}
	askers.Wait()
}

func (l *load) awaitAnswersOf(ctx context.Context, n *node, d demand) {
	c := l.s.session(n, "awaiter")
	defer c.close()
	began := time.Now()
	failed := began // when the node last gave no answer
	for time.Since(failed) < d.steady {
		if out := l.askOldWrite(c); out != done && out != absent {
			failed = time.Now()
			if failed.Sub(began) > l.s.recoveryLimit(d.within) && !l.s.stalls.overlaps(failed.Add(-staleLimit), failed) {
				st, err := n.status(ctx)
				l.s.record.violate("I16", "", "", "a lookup on %s ends with %q after %v of the fault: leader %q, not ready %q, error %v",
					n.name, out, failed.Sub(began).Round(time.Millisecond), st.Leader, st.NotReady, err)
			}
		}
		if !wait.Sleep(ctx, 20*time.Millisecond) {
			return
		}
	}
	l.s.record.step("  %s answered steadily after %v", n.name, failed.Sub(began).Round(time.Millisecond))
}

// askOldWrite checks I15 with one lookup of the newest key that the node must know.
func (l *load) askOldWrite(c *session) outcome {
	now := time.Now()
	old := l.journal.lastBefore(now.Add(-staleLimit))
	if old.key == "" {
		_, out := c.lookup(constTable, constKey(0))
		return out
	}
	// Without a leader, a node rightly serves what it has. A later write shows that there was a leader, a second ago or earlier.
	hadLeader := l.journal.lastBefore(now.Add(-time.Second)).at.Sub(old.at) > time.Second
	_, out := c.lookup(logTable, old.key)
	if out == absent && hadLeader && l.journal.keeps(old.key) {
		l.s.record.violate("I15", logTable, old.key, "%s does not find %s, which was acknowledged %v before the lookup",
			c.n.name, old.key, now.Sub(old.at).Round(time.Millisecond))
	}
	return out
}
