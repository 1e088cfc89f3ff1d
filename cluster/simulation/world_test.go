package simulation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

const (
	table      = "aliases"
	joinName   = "relays.example" // resolves to the addresses of all agents, as a headless service does
	raftPort   = 7950
	gossipPort = 7951

	tick     = 250 * time.Millisecond // between two checks of the invariants
	patience = 90 * time.Second       // for anything that must happen eventually
)

// A site describes the surroundings of a scenario and the settings that its nodes share.
type site struct {
	roundTrip   time.Duration // between the two data centres; within one it is 0
	expect      int           // bootstrap_expect
	voters      int
	removeAfter time.Duration
}

// A world is one scenario's network with its agents. Only the test's goroutine uses it, except where a comment says otherwise.
type world struct {
	site
	t       *testing.T
	began   time.Time
	dir     string
	secret  string
	network *simnet.Network
	links   links
	agents  []*agent
	lastIP  byte
	steps   []string
	checker *checker
	tasks   sync.WaitGroup // writes and operator commands in the background
}

// simulate runs a scenario on the simulated clock, and prints its steps if it fails.
func simulate(t *testing.T, s site, scenario func(*world)) {
	testkit.Simulate(t, func(t *testing.T) {
		w := &world{
			site:    s,
			t:       t,
			began:   time.Now(),
			dir:     testkit.MemoryDir(t),
			secret:  trust.NewSecret(),
			network: simnet.New(),
			links:   links{roundTrip: s.roundTrip},
		}
		w.checker = newChecker(w)
		w.applyLinks()
		defer w.end()
		scenario(w)
	})
}

// end stops everything.
func (w *world) end() {
	if w.t.Failed() {
		w.t.Logf("site: %+v\nsteps:\n%s\nnodes:\n%s", w.site, strings.Join(w.steps, "\n"), w.describeAgents())
	}
	for _, a := range w.running() {
		a.node.Close()
	}
	w.tasks.Wait()
}

// record adds a line to the steps that a failure prints.
func (w *world) record(format string, args ...any) {
	elapsed := time.Since(w.began).Seconds()
	w.steps = append(w.steps, fmt.Sprintf("%8.2fs %s", elapsed, fmt.Sprintf(format, args...)))
}

func (w *world) describeAgents() string {
	var lines []string
	for _, a := range w.running() {
		s := a.node.Status()
		lines = append(lines, fmt.Sprintf("  %s at %s: %s, leader %q, term %d, log %d, applied %d, voters %v, %s %q %q",
			s.ID, a.ip, s.State, s.Leader, s.Term, s.LastLogIndex, s.AppliedIndex, s.VoterIDs, s.NotReady, s.Warnings, s.Faults))
	}
	return strings.Join(lines, "\n")
}

// newIP returns an unused address in data centre 0 or 1.
func (w *world) newIP(centre int) netip.Addr {
	w.lastIP++
	return netip.AddrFrom4([4]byte{10, 0, byte(centre), w.lastIP})
}

// publishAddresses makes joinName resolve to the addresses of all agents that have a disk.
func (w *world) publishAddresses() {
	var ips []string
	for _, a := range w.agents {
		if a.state != gone {
			ips = append(ips, a.ip.String())
		}
	}
	w.network.SetName(joinName, ips...)
}

// inState returns the agents that are in a state, oldest first.
func (w *world) inState(state agentState) []*agent {
	return slices.DeleteFunc(slices.Clone(w.agents), func(a *agent) bool { return a.state != state })
}

func (w *world) running() []*agent {
	return w.inState(running)
}

// run lets time pass, while it supervises the agents and checks the invariants.
func (w *world) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		synctest.Sleep(min(tick, time.Until(end)))
		for _, a := range w.running() {
			w.supervise(a)
		}
		w.checker.check()
	}
}

// await runs the world until a condition holds, and fails the test if that takes longer than patience.
func (w *world) await(what string, holds func() bool) {
	w.t.Helper()
	for end := time.Now().Add(patience); !holds(); w.run(tick) {
		if time.Now().After(end) {
			w.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// command runs an operator's command in the background, and returns its result once it has ended.
func (w *world) command(timeout time.Duration, run func(context.Context) error) error {
	return w.commands(timeout, run)[0]
}

// commands runs several commands at the same time, and returns their results once all have ended.
func (w *world) commands(timeout time.Duration, runs ...func(context.Context) error) []error {
	results := make([]error, len(runs))
	ended := make(chan struct{}, len(runs))
	for i, run := range runs {
		w.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			results[i] = run(ctx)
			ended <- struct{}{}
		})
	}
	w.await("the commands end", func() bool { return len(ended) == len(runs) })
	for range runs {
		<-ended
	}
	return results
}

// found starts the first nodes, spread over both data centres, and creates the table.
func (w *world) found(edits ...edit) []*agent {
	for i := range w.expect {
		w.start(w.newAgent(w.newIP(i%2), edits...))
	}
	founders := w.running()
	w.awaitReady(founders...)
	w.createTable(founders[0])
	return founders
}

func (w *world) createTable(through *agent) {
	err := w.command(time.Minute, func(ctx context.Context) error {
		_, err := through.node.Apply(ctx, &fsm.Command{Body: &fsm.Create{Table: table, Type: dict.TypeHash}})
		return err
	})
	if err != nil {
		w.t.Fatalf("create the table: %v", err)
	}
	w.checker.begin()
}

// awaitReady waits until the agents answer lookups and have a leader.
func (w *world) awaitReady(agents ...*agent) {
	w.t.Helper()
	for _, a := range agents {
		w.await(a.name+" is ready", a.isReady)
	}
}

// awaitWrite waits until a write that begins from now on is acknowledged.
func (w *world) awaitWrite() {
	w.t.Helper()
	now := time.Now()
	w.await("a write is acknowledged", func() bool { return w.checker.writer.succeededSince(now) })
}

// awaitVoters waits until a leader has this many voters.
func (w *world) awaitVoters(count int) {
	w.t.Helper()
	w.await(fmt.Sprintf("there are %d voters", count), func() bool { return len(w.leader().node.Status().Voters) == count })
	w.awaitWrite()
}

// leader waits for a leader and returns it.
func (w *world) leader() *agent {
	w.t.Helper()
	leads := func(a *agent) bool { return a.node.Status().State == "leader" }
	w.await("there is a leader", func() bool { return slices.ContainsFunc(w.running(), leads) })
	agents := w.running()
	return agents[slices.IndexFunc(agents, leads)]
}

// followers returns the running agents except the leader.
func (w *world) followers() []*agent {
	leader := w.leader()
	return slices.DeleteFunc(w.running(), func(a *agent) bool { return a == leader })
}

// An edit changes the configuration of an agent.
type edit func(*cluster.Config)
