package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/internal/kit"
	"postraft/ops/client"
)

type agent struct {
	*kit.Agent
	bench *bench
	api   *client.Client
}

// startAgents starts agents that form a cluster, and waits until all of them serve.
func (b *bench) startAgents(count int) []*agent {
	agents := b.newAgents(count)
	b.formCluster(agents)
	return agents
}

// newAgents returns agents with a common secret, which have not been started.
func (b *bench) newAgents(count int) []*agent {
	secret := []byte(trust.NewSecret())
	var agents []*agent
	for i := range count {
		name := fmt.Sprint("n", i+1)
		a := kit.NewAgent(b, kit.AgentConfig{Program: filepath.Join(b.bin, "postraft"), Name: name, Dir: b.path(name)})
		kit.Must(b, os.MkdirAll(a.Dir, 0o755))
		kit.Must(b, os.WriteFile(a.Secret, secret, 0o600))
		kit.Must(b, os.WriteFile(a.Path("postraft.cf"), nil, 0o644)) // adopt --apply adds mirrors to it
		agents = append(agents, &agent{Agent: a, bench: b, api: a.Admin(2 * time.Second)})
	}
	return agents
}

// formCluster starts new agents, and waits until all of them serve.
func (b *bench) formCluster(agents []*agent) {
	var addresses []string
	for _, a := range agents {
		addresses = append(addresses, a.Gossip)
	}
	for _, a := range agents {
		a.Args = append(a.Args, "--config", a.Path("postraft.cf"),
			"--join", strings.Join(addresses, ","), "--bootstrap-expect", fmt.Sprint(len(agents)),
			"--proxymap-socket", a.Socket("proxymap"), "--proxywrite-socket", a.Socket("proxywrite"),
			"--approve-all-raft", "--mail-version", "3.7")
		a.Start()
	}
	b.awaitCluster(agents)
}

func (a *agent) updateClient() (requester, error) {
	conn, err := dialProxymap(a.Socket("proxywrite"), "raft:virtual")
	return updateClient{conn}, err
}

// postraft runs an operator's command at this agent.
func (a *agent) postraft(args ...string) {
	args = append([]string{"--run-dir", a.Path("run"), "--timeout", "10m"}, args...)
	kit.Must(a.bench, a.bench.command(a.Program, args...))
}

// adopt migrates a relay to this agent.
func (a *agent) adopt(r *relay) {
	a.postraft(r.ApplyArgs("--yes")...)
}

// importAll imports a source into the table virtual, and returns when all agents of the cluster show it.
func (a *agent) importAll(source string) {
	a.postraft("table", "import", "virtual", source)
	status, err := a.api.Status(a.bench.ctx)
	kit.Must(a.bench, err)
	a.postraft("status", "--all", "--wait-index", fmt.Sprint(status.AppliedIndex))
}

// fillVirtual writes the source "virtual" as writeSource does, and imports it.
func (a *agent) fillVirtual(entries, shift int) {
	source := a.bench.path("virtual")
	a.bench.writeSource(source, entries, shift)
	a.importAll(source)
}

// awaitCluster waits until all agents serve, know a leader and are voters who see each other.
func (b *bench) awaitCluster(agents []*agent) {
	err := b.waitFor("a cluster of all agents", func() error {
		for _, a := range agents {
			s, err := a.api.Status(b.ctx)
			if err != nil {
				return err
			}
			if !s.Ready || s.Leader == "" || len(s.Voters) < len(agents) || len(s.Alive) < len(agents) {
				return fmt.Errorf("%s: leader %q, voters %v, alive %v %s", a.Name, s.Leader, s.Voters, s.Alive, s.NotReady)
			}
		}
		return nil
	})
	kit.Must(b, err)
}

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

// largestMemory returns the highest value that any of the agents has for a field of /proc/PID/status, in megabytes.
func largestMemory(agents []*agent, field string) float64 {
	largest := 0.0
	for _, a := range agents {
		largest = max(largest, a.readCounter("status", field))
	}
	return largest / 1000
}

// readCounter returns the number that follows a label in a file of /proc/PID. Without that file or that label, it returns zero.
func (a *agent) readCounter(file, label string) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", a.Cmd.Process.Pid, file))
	_, rest, _ := strings.Cut(string(text), label)
	var number float64
	fmt.Sscan(rest, &number)
	return number
}
