package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster"
	"postraft/cluster/trust"
)

type agentState int

const (
	stopped agentState = iota // it has a disk, and can be started
	running
	gone // it has left the cluster, was refused, or has lost its disk
)

// An agent is one data directory, and the node that runs on it.
type agent struct {
	name  string
	dir   string
	ip    netip.Addr
	edits []edit

	state     agentState
	node      *cluster.Node // that runs, or ran last
	id        string        // of that node
	startedAt time.Time
	wasReady  bool // the node with this id has answered lookups
	exit      error

	mayEnd bool // the scenario has asked for something that ends the membership, or expects a refusal
}

func (a *agent) String() string {
	return a.name
}

func (a *agent) isReady() bool {
	if a.state != running {
		return false
	}
	status := a.node.Status()
	return status.Ready && status.Leader != ""
}

// newAgent returns a stopped agent with a new name and an empty disk.
func (w *world) newAgent(ip netip.Addr, edits ...edit) *agent {
	number := len(w.agents) + 1
	a := &agent{
		name:  fmt.Sprintf("n%d", number),
		dir:   filepath.Join(w.dir, fmt.Sprint(number)),
		ip:    ip,
		edits: edits,
	}
	w.agents = append(w.agents, a)
	return a
}

func (w *world) configOf(a *agent) cluster.Config {
	logger := slog.New(slog.DiscardHandler)
	if os.Getenv("POSTRAFT_TEST_LOG") != "" {
		logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	cfg := cluster.Config{
		Name:             a.name,
		DataDir:          a.dir,
		Bind:             netip.AddrPortFrom(a.ip, raftPort).String(),
		Gossip:           netip.AddrPortFrom(a.ip, gossipPort).String(),
		Advertise:        a.ip.String(),
		GossipIP:         a.ip.AsSlice(),
		Join:             []string{joinName},
		BootstrapExpect:  w.expect,
		Voters:           w.voters,
		RemoveAfter:      w.removeAfter,
		Rejoin:           w.removeAfter > 0,
		HeartbeatTimeout: max(500*time.Millisecond, 3*w.roundTrip), // as the manual advises
		Secrets:          trust.Secrets{w.secret},
		Network:          w.network.Host(a.ip),
		Version:          "test",
		Logger:           logger,
	}
	for _, edit := range a.edits {
		edit(&cfg)
	}
	return cfg
}

// start starts agents at the same moment.
func (w *world) start(agents ...*agent) {
	w.t.Helper()
	for _, a := range agents {
		w.record("start %s at %s", a, a.ip)
		if err := w.open(a); err != nil {
			w.t.Fatalf("%s does not start: %v", a, err)
		}
	}
}

func (w *world) open(a *agent) error {
	w.setPower(a.ip, true)
	w.publishAddresses()
	node, err := cluster.Open(w.configOf(a))
	if err != nil {
		return err
	}
	id := node.Status().ID
	a.wasReady = a.wasReady && id == a.id
	a.state = running
	a.node = node
	a.id = id
	a.startedAt = time.Now()
	return nil
}

// supervise does what an agent does when its node ends on its own.
func (w *world) supervise(a *agent) {
	select {
	case <-a.node.Done():
	default:
		return
	}
	a.exit = a.node.Err()
	w.record("  %s ends: %v", a, a.exit)
	if errors.Is(a.exit, cluster.ErrRestart) {
		previous, wasReady := a.id, a.wasReady
		if err := w.open(a); err != nil {
			w.t.Fatalf("%s does not start again: %v", a, err)
		}
		if a.id != previous && wasReady && !a.mayEnd && w.removeAfter == 0 {
			w.t.Fatalf("%s has discarded its data although nobody has removed it: %v", a, a.exit)
		}
		return
	}
	if !a.mayEnd {
		w.t.Fatalf("%s was expelled although nobody has removed it: %v", a, a.exit)
	}
	w.destroy(a)
}

// stop shuts an agent down as SIGTERM does.
func (w *world) stop(a *agent) {
	w.record("stop %s", a)
	node := a.node
	if status := node.Status(); status.State == "leader" && len(status.Voters) > 1 {
		w.command(4*time.Second, func(ctx context.Context) error { return node.TransferLeader(ctx, "") })
	}
	w.close(a)
}

// kill ends the processes of agents. Their hosts then refuse connections.
func (w *world) kill(agents ...*agent) {
	for _, a := range agents {
		w.record("kill %s", a)
		w.close(a)
	}
}

// crash switches the host of an agent off. The others get no answer from it at all.
func (w *world) crash(a *agent) {
	w.record("crash %s", a)
	w.setPower(a.ip, false)
	w.close(a)
}

func (w *world) close(a *agent) {
	if a.state == running {
		w.checker.observe(a)
		a.node.Close()
		a.state = stopped
	}
}

// destroy ends an agent, and gives up its disk and its DNS record.
func (w *world) destroy(a *agent) {
	w.close(a)
	a.state = gone
	w.publishAddresses()
}

// leaveOnStop stops agents at the same moment, as SIGTERM does with leave_on_stop. It returns their errors.
func (w *world) leaveOnStop(agents ...*agent) []error {
	w.record("SIGTERM with leave_on_stop for %v", agents)
	var leaves []func(context.Context) error
	for _, a := range agents {
		a.mayEnd = true
		node := a.node
		leaves = append(leaves, func(ctx context.Context) error { return node.LeaveUntilRestart(ctx, "test") })
	}
	return w.commands(cluster.DefaultLeaveTimeout, leaves...)
}
