package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A fleet is many hosts on one network. Unlike a site, it has plain disks and clocks, and its agents come and go. They find each
// other by one name that has the addresses of all hosts, whether an agent runs there or not.
type fleet struct {
	t           testing.TB
	dir, binary string
	hosts       []*kit.Thread
	network     *network
	started     int // agents
}

func newFleet(t testing.TB, hosts int) *fleet {
	if m, left := findMeans(); !m.namespaces {
		t.Skip(left[0])
	}
	dir, err := os.MkdirTemp("", "pfl")
	f := &fleet{t: t, dir: dir}
	f.must(err)
	t.Cleanup(func() {
		if t.Failed() || os.Getenv("CHAOS_KEEP") == "1" {
			t.Logf("logs: %s", dir)
		} else {
			os.RemoveAll(dir)
		}
	})
	f.binary = agentProgram(t, dir, means{})
	var names []byte
	for i := range hosts {
		names = fmt.Appendln(names, nodeIP(i), "relays.example")
	}
	f.must(os.WriteFile(dir+"/hosts", names, 0o644))
	f.must(os.WriteFile(dir+"/secret", []byte(trust.NewSecret()), 0o600))
	for range hosts {
		host, err := kit.NewIsolatedThread()
		f.must(err)
		t.Cleanup(host.Close)
		f.must(host.Do(func() error { return syscall.Mount(dir+"/hosts", "/etc/hosts", "", syscall.MS_BIND, "") }))
		f.hosts = append(f.hosts, host)
	}
	f.network, err = newNetwork(f.hosts)
	f.must(err)
	t.Cleanup(f.network.close)
	return f
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// add starts an agent with a new name and an empty disk on the next host. After the last host comes the first one again.
func (f *fleet) add(flags ...string) *node {
	name, host := fmt.Sprintf("r%03d", f.started), f.started%len(f.hosts)
	f.started++
	log, err := os.Create(filepath.Join(f.dir, name+".log"))
	f.must(err)
	n := &node{name: name, number: host, dir: filepath.Join(f.dir, name), binary: f.binary, sandbox: f.hosts[host], log: log}
	n.args = append([]string{"agent", "--config", os.DevNull, "--name", name, "--data-dir", n.dataDir(), "--run-dir", n.runDir(),
		"--secret-file", f.dir + "/secret", "--join", "relays.example", "--bootstrap-expect", "5", "--http", "",
		"--proxymap-socket", n.socket("proxymap"), "--proxywrite-socket", n.socket("proxywrite"), "--approve-all-raft",
		"--mail-version", "3.7"}, flags...)
	f.must(n.start())
	f.t.Cleanup(func() { f.must(errors.Join(n.kill(), log.Close())) })
	return n
}

// await waits until one node after the other has a leader, answers lookups, and passes the checks.
func (f *fleet) await(what string, nodes []*node, checks ...func(api.Status) bool) {
	f.t.Helper()
	for _, n := range nodes {
		admin := n.admin(5 * time.Second)
		testkit.Eventually(f.t, what, func() error {
			s, err := admin.Status(f.t.Context())
			fails := func(check func(api.Status) bool) bool { return !check(s) }
			if err == nil && (!s.Ready || s.Leader == "" || slices.ContainsFunc(checks, fails)) {
				err = fmt.Errorf("%s: leader %q, voters %v, %q %s", n.name, s.Leader, s.Voters, s.Warnings, s.NotReady)
			}
			return err
		})
	}
}

// whole returns a check that the cluster has so many members, that all are alive, and that five vote.
func whole(members int) func(api.Status) bool {
	return func(s api.Status) bool { return len(s.Alive) == members && len(s.Failed) == 0 && len(s.Voters) == 5 }
}
