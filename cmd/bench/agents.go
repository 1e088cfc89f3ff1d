package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster/trust"
	"postraft/ops/client"
)

// An agent is a node of a cluster.
type agent struct {
	*process
	bench  *bench
	name   string
	runDir string
	args   []string
	api    *client.Client
}

// startAgents starts agents that form a cluster, and waits until all of them serve.
func (b *bench) startAgents(count int) ([]*agent, error) {
	agents, err := b.launchAgents(count)
	if err != nil {
		return nil, err
	}
	return agents, b.awaitCluster(agents)
}

// launchAgents starts agents without waiting for them. All join the first three, and three form the cluster.
func (b *bench) launchAgents(count int) ([]*agent, error) {
	expect := min(count, 3)
	ports, err := freePorts(2 * count)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(b.path("secret"), []byte(trust.NewSecret()), 0o600); err != nil {
		return nil, err
	}
	agents := make([]*agent, count)
	for i := range agents {
		name := fmt.Sprintf("n%d", i+1)
		a := &agent{bench: b, name: name, runDir: b.path(name)}
		a.api = client.New(a.socket("admin.sock"), 2*time.Second)
		config := b.path(name + ".cf") // adopt --apply adds mirrors to it
		if err := os.WriteFile(config, nil, 0o644); err != nil {
			return nil, err
		}
		a.args = []string{"agent", "--config", config, "--name", name, "--data-dir", b.path(name + "-data"), "--run-dir", a.runDir,
			"--bind", ports[i], "--gossip", ports[count+i], "--join", strings.Join(ports[count:count+expect], ","),
			"--bootstrap-expect", fmt.Sprint(expect), "--secret-file", b.path("secret"), "--http", "",
			"--proxymap-socket", a.socket("proxymap"), "--proxywrite-socket", a.socket("proxywrite"),
			"--approve-all-raft", "--mail-version", "3.7"}
		if err := a.start(); err != nil {
			return nil, err
		}
		agents[i] = a
	}
	return agents, nil
}

// start starts the agent, for the first time or again.
func (a *agent) start() (err error) {
	a.process, err = a.bench.start(a.name, filepath.Join(a.bench.bin, "postraft"), a.args...)
	return err
}

func (a *agent) socket(name string) string { return filepath.Join(a.runDir, name) }

func (a *agent) lookupClient() (requester, error) {
	conn, err := dialProxymap(a.socket("proxymap"), "raft:virtual")
	return lookupClient{conn}, err
}

func (a *agent) updateClient() (requester, error) {
	conn, err := dialProxymap(a.socket("proxywrite"), "raft:virtual")
	return updateClient{conn}, err
}

// postraft runs an operator's command at this agent.
func (a *agent) postraft(args ...string) error {
	args = append([]string{"--run-dir", a.runDir, "--timeout", "10m"}, args...)
	return a.bench.command(filepath.Join(a.bench.bin, "postraft"), args...)
}

// importAll imports a source into the table virtual, and returns when all agents of the cluster show it.
func (a *agent) importAll(source string) error {
	if err := a.postraft("table", "import", "virtual", source); err != nil {
		return err
	}
	status, err := a.api.Status(a.bench.ctx)
	if err != nil {
		return err
	}
	return a.postraft("status", "--all", "--wait-index", fmt.Sprint(status.AppliedIndex))
}

// awaitCluster waits until all agents serve, know a leader and are voters who see each other.
func (b *bench) awaitCluster(agents []*agent) error {
	return b.waitFor("a cluster of all agents", func() error {
		for _, a := range agents {
			s, err := a.api.Status(b.ctx)
			if err != nil {
				return err
			}
			if !s.Ready || s.Leader == "" || len(s.Voters) < len(agents) || len(s.Alive) < len(agents) {
				return fmt.Errorf("%s: leader %q, voters %v, alive %v %s", a.name, s.Leader, s.Voters, s.Alive, s.NotReady)
			}
		}
		return nil
	})
}

// leaderAndFollower returns the agent that leads, and another one.
func (b *bench) leaderAndFollower(agents []*agent) (leader, follower *agent, err error) {
	for _, a := range agents {
		if s, err := a.api.Status(b.ctx); err == nil && s.State == "leader" {
			leader = a
		} else {
			follower = a
		}
	}
	if leader == nil || follower == nil {
		return nil, nil, errors.New("no agent leads the others")
	}
	return leader, follower, nil
}

// freePorts returns loopback addresses that were free a moment ago.
func freePorts(count int) (addresses []string, err error) {
	for range count {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		addresses = append(addresses, ln.Addr().String())
	}
	return addresses, nil
}
