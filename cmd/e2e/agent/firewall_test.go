package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// blockPort drops what comes to a port of a host, as a firewall does.
func blockPort(t *testing.T, host, port string) {
	t.Helper()
	for _, protocol := range []string{"tcp", "udp"} {
		shell(t, "ip -n "+host+" rule add pref 50 iif eth0 ipproto "+protocol+" dport "+port+" blackhole")
	}
}

// TestFirewall_Gossip ensures that a relay whose gossip port is blocked counts as alive, that every relay names the port, and that
// nothing leads an operator to remove the relay. When its other port is blocked too, it looks like a host that is gone, and can be
// removed. Package simulation tests that the warning lasts.
func TestFirewall_Gossip(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	blockedNodes := testkit.Size(map[string]int{"leader": 0}, map[string]int{"leader": 0, "follower": 2})
	for role, blocked := range blockedNodes {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			ownHosts(t)
			dir, secret := kit.ShortDir(t), trust.NewSecret()
			var nodes []clitest.CLI
			var agents []*kit.Child
			for i := 1; i <= 3; i++ {
				host, address := fmt.Sprintf("n%d", i), fmt.Sprintf("10.77.0.%d", i)
				addHost(t, host, "cable; ip -n $host address add "+address+`/24 dev eth0
					ip -n $host rule add pref 100 lookup local; ip -n $host rule delete pref 0 # behind those of blockPort`)
				enter(t, host)
				secretFile := filepath.Join(dir, host+".secret")
				if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
					t.Fatal(err)
				}
				c := clitest.NewCLI(t, filepath.Join(dir, host+".run"))
				agents = append(agents, clitest.StartChild(t, nil, "agent", "--name", host, "--http", "",
					"--data-dir", filepath.Join(dir, host), "--run-dir", c.RunDir, "--secret-file", secretFile, "--bootstrap-expect", "3",
					"--join", "10.77.0.1,10.77.0.2,10.77.0.3", "--heartbeat-timeout", "2s"))
				nodes = append(nodes, c)
			}
			for _, n := range nodes {
				n.WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })
			}
			testkit.Eventually(t, "n1 leads", func() error {
				if r := nodes[0].Run("transfer-leader", "n1"); r.Code != cli.ExitOK {
					return fmt.Errorf("%+v", r)
				}
				return nil
			})
			host := fmt.Sprintf("n%d", blocked+1)
			blockPort(t, host, "7951")
			says := func(n clitest.CLI) error {
				var s struct{ Warnings, Alive, Failed []string }
				n.Document(&s, "status")
				want := fmt.Sprintf("[%s is not receiving gossip: its port 7951 is unreachable at 10.77.0.%d; check the firewall]", host, blocked+1)
				if fmt.Sprint(s.Warnings) != want || len(s.Alive) != 3 {
					return fmt.Errorf("%s says %+v", filepath.Base(n.RunDir), s)
				}
				return nil
			}
			for _, n := range nodes {
				testkit.Within(t, time.Minute, "every node names the port", func() error { return says(n) })
			}
			for _, n := range nodes {
				n.Fails(cli.ExitUsage, []string{host + " is running; to remove it, run on that node: postraft leave"}, "remove", host)
			}
			for _, a := range agents {
				if strings.Contains(a.Out.String(), "postraft remove") {
					t.Errorf("the log advises to remove a live node:\n%s", a.Out.String())
				}
			}
			blockPort(t, host, "7950")
			mayBeRemoved := false
			testkit.Within(t, time.Minute, "the node can be removed", func() error {
				r := nodes[1].Run("remove", host)
				if r.Code == cli.ExitNotFound && !mayBeRemoved {
					t.Fatalf("the node is gone, although every attempt has reported that nothing was changed: %+v", r)
				}
				mayBeRemoved = mayBeRemoved || strings.Contains(r.Err, "may or may not have happened")
				if r.Code != cli.ExitOK && r.Code != cli.ExitNotFound {
					return fmt.Errorf("%+v", r)
				}
				return nil
			})
		})
	}
}
