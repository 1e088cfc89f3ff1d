package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
	"postraft/ops/api"
)

const nodeCount = 5

// A site is the cluster under test, with its network.
type site struct {
	record  *record
	dir     string // files of the agents; a short path, because of the length limit for sockets
	logs    string
	binary  string
	nodes   []*node
	network *network // nil without namespaces
	clocks  bool

	gate sync.RWMutex // a worker holds it for reading during each request; healed locks it to pause the load

	stalls  *stallWatch
	isAlone bool // see settings

	// The addresses of the agent that scratch starts.
	scratchBind   string
	scratchGossip string
}

// means says which faults the machine allows.
type means struct{ namespaces, disks, clocks bool }

// newSandbox returns the thread that starts the processes of one node.
func (m means) newSandbox() (*kit.Thread, error) {
	if m.namespaces {
		return kit.NewIsolatedThread()
	}
	return kit.NewThread(), nil
}

// newSite builds the agent and starts the nodes.
func newSite(ctx context.Context, t *testing.T, rec *record, logs string, m means) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "pch")
	if err != nil {
		t.Fatal(err)
	}
	s := &site{record: rec, dir: dir, logs: logs, clocks: m.clocks, stalls: watchStalls(t)}
	t.Cleanup(func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	})
	s.binary = agentProgram(t, dir, m)
	secret, err := exec.CommandContext(ctx, s.binary, "keygen").Output()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "secret"), secret, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	var sandboxes []*kit.Thread
	for i := range nodeCount {
		k, err := m.newSandbox()
		if err != nil {
			t.Fatal(err)
		}
		sandboxes = append(sandboxes, k)
		n := &node{name: fmt.Sprintf("n%d", i+1), number: i, binary: s.binary, sandbox: k,
			dir: filepath.Join(dir, fmt.Sprintf("n%d", i+1))}
		n.clock.path = filepath.Join(n.dir, "clock")
		n.log, err = os.OpenFile(filepath.Join(logs, n.name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err == nil {
			err = os.MkdirAll(n.runDir(), 0o755)
		}
		if err == nil {
			err = n.clock.set(0)
		}
		if err == nil && m.disks {
			n.disk, err = newDisk(k, n.dir)
		}
		s.nodes = append(s.nodes, n)
		if err != nil {
			t.Fatal(err)
		}
	}
	if m.namespaces {
		if s.network, err = newNetwork(sandboxes); err != nil {
			t.Fatal(err)
		}
	}
	s.configure(t, m.namespaces)
	for _, n := range s.nodes {
		if err := n.start(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// configure sets the arguments of the agents.
func (s *site) configure(t *testing.T, namespaces bool) {
	t.Helper()
	s.scratchBind = testkit.FreePort(t)
	s.scratchGossip = testkit.FreePort(t)
	binds := make([]string, len(s.nodes))
	gossips := make([]string, len(s.nodes))
	for i := range s.nodes {
		binds[i] = testkit.FreePort(t)
		gossips[i] = testkit.FreePort(t)
		if namespaces {
			binds[i], gossips[i] = fmt.Sprint(nodeIP(i), ":", peerPort), fmt.Sprint(nodeIP(i), ":", gossipPort)
		}
	}
	for i, n := range s.nodes {
		others := slices.Concat(gossips[:i], gossips[i+1:])
		n.args = []string{"agent", "--config", os.DevNull, "--name", n.name, "--data-dir", n.dataDir(), "--run-dir", n.runDir(),
			"--http", "",
			"--bind", binds[i], "--gossip", gossips[i], "--join", strings.Join(others, ","),
			"--bootstrap-expect", fmt.Sprint(nodeCount), "--voters", fmt.Sprint(nodeCount), "--secret-file",
			filepath.Join(s.dir, "secret"),
			"--proxymap-socket", n.socket("proxymap"), "--proxywrite-socket", n.socket("proxywrite"),
			"--approve-all-raft", "--mail-version", "3.7", "--log-level", "debug"}
	}
}

func (s *site) close() error {
	var errs []error
	for _, n := range s.nodes {
		errs = append(errs, n.close())
	}
	if s.network != nil {
		s.network.close()
	}
	return errors.Join(append(errs, os.RemoveAll(s.dir))...)
}

// watchProcesses reports a violation if an agent ends unexpectedly.
func (s *site) watchProcesses(ctx context.Context) {
	for wait.Sleep(ctx, 100*time.Millisecond) {
		for _, n := range s.nodes {
			if how, ended := n.endedUnexpectedly(); ended {
				s.record.violate("I13", "", "", "the agent of %s ended by itself: %s; its last words:\n%s", n.name, how, s.endOfLog(n))
				return
			}
		}
	}
}

// writeBack marks old writes as written to the disks, as the kernel writes them without an fsync. It leaves out disks with a
// fault.
func (s *site) writeBack(ctx context.Context) {
	for wait.Sleep(ctx, time.Second) {
		for _, n := range s.nodes {
			if n.disk == nil {
				return
			}
			if a, _ := n.disk.state(); a == (diskBehavior{}) {
				n.disk.image.writeBack(30 * time.Second)
			}
		}
	}
}

// endOfLog returns the end of an agent's log without debug messages.
func (s *site) endOfLog(n *node) string {
	text, err := os.ReadFile(filepath.Join(s.logs, n.name+".log"))
	if err != nil {
		return err.Error()
	}
	lines := slices.DeleteFunc(strings.Split(string(text[max(0, len(text)-64<<10):]), "\n"), func(l string) bool {
		return strings.Contains(l, "level=DEBUG")
	})
	return strings.Join(lines[max(0, len(lines)-40):], "\n")
}

// until calls f until it returns nil, but not longer than bound.
func until(ctx context.Context, bound time.Duration, f func() error) error {
	deadline := time.Now().Add(bound)
	for {
		err := f()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", bound, err)
		}
		if !wait.Sleep(ctx, 50*time.Millisecond) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// leader returns the leader. If two nodes believe that they lead, it returns the one with the higher term. Without a leader it
// returns the first node, so that a fault always has a victim.
func (s *site) leader(ctx context.Context) *node {
	best, term := s.nodes[0], uint64(0)
	for _, n := range s.nodes {
		st, err := n.status(ctx)
		if err == nil && st.State == "leader" && st.Term > term {
			best, term = n, st.Term
		}
	}
	return best
}

func (n *node) status(ctx context.Context) (api.Status, error) {
	if n.hadOutage(time.Now(), time.Now()) {
		return api.Status{}, fmt.Errorf("%s is away", n.name)
	}
	return n.admin(time.Second).Status(ctx)
}
