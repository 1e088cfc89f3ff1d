package agent

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// ownHosts lets the test make hosts with "ip netns" that nobody else sees. They are gone when the test has ended.
func ownHosts(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skipf("there is no ip(8), of Debian's package iproute2: %v", err)
	}
	clitest.OwnRun(t) // "ip netns" keeps the names of hosts there
	shell(t, "ip netns add switch; ip -n switch link add bridge up type bridge")
}

// shell runs a script that must succeed.
func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, script)
	}
}

// addHost makes a host. Where the script says "cable", it gets the interface eth0, which leads to all other hosts.
func addHost(t *testing.T, host, script string) {
	t.Helper()
	shell(t, `host=`+host+`
		cable() { ip -n switch link add $host master bridge up type veth peer name eth0 netns $host; ip -n $host link set eth0 up; }
		ip netns add $host
		ip -n $host link set lo up
		`+script)
}

// enter lets the test start its next processes on a host.
func enter(t *testing.T, host string) {
	t.Helper()
	fd, err := unix.Open("/run/netns/"+host, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}

const withDocker0 = "ip -n $host link add docker0 up type bridge; ip -n $host address add 172.17.0.1/16 dev docker0\n"

// TestAgent_Address ensures that three hosts form a cluster without settings for their addresses, of whatever kind these are.
func TestAgent_Address(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, tt := range map[string]struct{ address, script string }{
		"public":                {"203.0.113.%d", "cable; ip -n $host address add %s/24 dev eth0"},
		"public beside docker0": {"203.0.113.%d", withDocker0 + "cable; ip -n $host address add %s/24 dev eth0"},
		"IPv6":                  {"2001:db8::%d", "cable; ip -n $host address add %s/64 dev eth0 nodad"},
	} {
		t.Run(name, func(t *testing.T) {
			ownHosts(t)
			dir, secret := kit.ShortDir(t), trust.NewSecret()
			var nodes []clitest.CLI
			for i := 1; i <= 3; i++ {
				host, address := fmt.Sprintf("n%d", i), fmt.Sprintf(tt.address, i)
				addHost(t, host, fmt.Sprintf(tt.script, address))
				enter(t, host)
				secretFile := filepath.Join(dir, host+".secret")
				if err := os.WriteFile(secretFile, []byte(secret), 0o600); err != nil {
					t.Fatal(err)
				}
				c := clitest.NewCLI(t, filepath.Join(dir, host+".run"))
				args := []string{"agent", "--name", host, "--data-dir", filepath.Join(dir, host), "--run-dir", c.RunDir,
					"--secret-file", secretFile, "--http", ""}
				if i == 1 {
					args = append(args, "--bootstrap-expect", "1")
				} else {
					args = append(args, "--join", fmt.Sprintf(tt.address, 1))
				}
				clitest.StartChild(t, nil, args...)
				c.WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })
				nodes = append(nodes, c)
			}
			// The new nodes are about to become voters, so a busy machine may hold an election now.
			patience := "--timeout=" + testkit.Patience.String()
			nodes[0].OK("table", "create", "t", patience)
			nodes[0].OK("put", "t", "k", "v", patience)
			for _, n := range nodes[1:] {
				testkit.Eventually(t, "the value is on the other nodes", func() error {
					if r := n.Run("get", "t", "k"); r.Out != "v\n" {
						return fmt.Errorf("get: %+v", r)
					}
					return nil
				})
			}
		})
	}
}

// TestCheckConfig_Address ensures that the address that the other nodes use is printed, that one which they cannot reach is an
// error, and that an agent starts with another one if there is any.
func TestCheckConfig_Address(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ownHosts(t)
	hosts := filepath.Join(kit.ShortDir(t), "hosts")
	const text = "127.0.0.1 localhost\n127.0.1.1 mx1.example.com\n203.0.113.2 mx2.example.com\n"
	if err := os.WriteFile(hosts, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(hosts, "/etc/hosts", "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	addHost(t, "two-networks", withDocker0+`cable; ip -n $host address add 203.0.113.1/24 dev eth0
		ip -n $host link add eth1 up type bridge; ip -n $host address add 198.51.100.1/24 dev eth1
		ip -n $host route add default via 198.51.100.254`)
	addHost(t, "docker0-only", withDocker0)
	const good, bad = "the other nodes reach this one at ", "the other nodes cannot reach this one at "
	for _, tt := range []struct {
		host  string
		flags []string
		peers string // the members that the node knew when it stopped
		want  string
		code  int
	}{
		{"two-networks", nil, "", good + "198.51.100.1\n", cli.ExitOK}, // that of the default route
		{"two-networks", []string{"--join", "mx1.example.com,mx2.example.com"}, "", good + "203.0.113.1\n", cli.ExitOK},
		{"two-networks", nil, `{"n2/1":"203.0.113.2:7951"}`, good + "203.0.113.1\n", cli.ExitOK},
		{"two-networks", []string{"--join", "127.0.0.1:7961"}, "", good + "127.0.0.1\n", cli.ExitOK},
		{"two-networks", []string{"--advertise", "mx1.example.com"}, "", bad + "mx1.example.com, which is 127.0.1.1", cli.ExitConfig},
		{"two-networks", []string{"--advertise", "127.0.0.1", "--join", "mx2.example.com"}, "", bad + "127.0.0.1", cli.ExitConfig},
		{"docker0-only", []string{"--join", "mx2.example.com"}, "", "no address of this host can be reached", cli.ExitConfig},
	} {
		enter(t, tt.host)
		dir := kit.ShortDir(t)
		if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(trust.NewSecret()), 0o600); err != nil {
			t.Fatal(err)
		}
		if tt.peers != "" {
			if err := os.WriteFile(filepath.Join(dir, "peers"), []byte(tt.peers), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		args := append([]string{"agent", "--name", "n1", "--data-dir", dir, "--run-dir", filepath.Join(dir, "run"),
			"--secret-file", filepath.Join(dir, "secret"), "--http", ""}, tt.flags...)
		c := clitest.StartChild(t, nil, append(args, "--check-config")...)
		if code := c.Exit(); code != tt.code || !strings.Contains(c.Out.String(), tt.want) {
			t.Errorf("on %s, %v: exit %d, want %d and %q:\n%s", tt.host, args, code, tt.code, tt.want, c.Out.String())
		}
		if tt.code == cli.ExitOK {
			continue
		}
		c = clitest.StartChild(t, nil, args...)
		if tt.host == "docker0-only" {
			if code := c.Exit(); code != cli.ExitConfig || c.Said(tt.want) != nil {
				t.Errorf("start without an address: exit %d, %s", code, c.Out.String())
			}
			continue
		}
		clitest.NewCLI(t, filepath.Join(dir, "run")).WaitFor("the agent warns, and uses another address", func(s map[string]any) bool {
			return strings.Contains(fmt.Sprint(s["warnings"]), "advertise: ") && !strings.HasPrefix(fmt.Sprint(s["gossip"]), "127.")
		})
		c.End(syscall.SIGTERM)
	}
}

// addressAgent starts an agent that forms a cluster alone, unless flags says otherwise, on the host that the test has entered.
func addressAgent(t *testing.T, name, secret string, flags ...string) (clitest.CLI, *kit.Child) {
	t.Helper()
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(secret))
	c := clitest.NewCLI(t, filepath.Join(dir, "run"))
	agent := clitest.StartChild(t, nil, append([]string{"agent", "--name", name,
		"--data-dir", filepath.Join(dir, "data"), "--run-dir", c.RunDir, "--secret-file", filepath.Join(dir, "secret"),
		"--http", ""}, flags...)...)
	c.WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })
	return c, agent
}

// at returns a condition for waitFor: the others reach the gossip of the node at this address, and no warning names advertise.
func at(address string) func(map[string]any) bool {
	return func(s map[string]any) bool {
		return s["ready"] == true && s["gossip"] == address+":7951" && !strings.Contains(fmt.Sprint(s["warnings"]), "advertise: ")
	}
}

// warnsOfAddress is a condition for waitFor.
func warnsOfAddress(s map[string]any) bool {
	return strings.Contains(fmt.Sprint(s["warnings"]), "advertise: ")
}

const startsAgain = "restarting the node"

// TestAgent_AddressChanges ensures that a running agent whose host gets another address is reached by the others there, and that
// it goes back to the address that leads to them. An address that goes and comes back, and one that the host never had, make no
// node start again.
func TestAgent_AddressChanges(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ownHosts(t)
	secret := trust.NewSecret()
	for i, host := range []string{"n1", "n2", "nat"} {
		addHost(t, host, fmt.Sprintf("cable; ip -n $host address add 203.0.113.%d/24 dev eth0", i+1))
	}
	addHost(t, "n3", `cable; ip -n $host address add 203.0.113.4/24 dev eth0
		ip -n $host link add eth1 up type bridge; ip -n $host address add 198.51.100.4/24 dev eth1`)
	enter(t, "nat")
	nat, natAgent := addressAgent(t, "nat", trust.NewSecret(), "--bootstrap-expect", "1", "--advertise", "198.51.100.1")
	enter(t, "n1")
	first, _ := addressAgent(t, "n1", secret, "--bootstrap-expect", "1")
	enter(t, "n2")
	second, agent := addressAgent(t, "n2", secret, "--join", "203.0.113.1")
	enter(t, "n3")
	third, _ := addressAgent(t, "n3", secret, "--join", "203.0.113.1")
	shell(t, "ip -n n3 address del 203.0.113.4/24 dev eth0")
	third.WaitFor("the agent has the address on its other network", at("198.51.100.4"))
	shell(t, "ip -n n3 address add 203.0.113.4/24 dev eth0")

	shell(t, "ip -n n2 address del 203.0.113.2/24 dev eth0")
	second.WaitFor("the agent warns that its address is gone", warnsOfAddress)
	shell(t, "ip -n n2 address add 203.0.113.2/24 dev eth0")
	second.WaitFor("the address is back", at("203.0.113.2"))
	if agent.Said(startsAgain) == nil {
		t.Error("a node whose address was back has started again")
	}

	shell(t, "ip -n n2 address del 203.0.113.2/24 dev eth0; ip -n n2 address add 203.0.113.9/24 dev eth0")
	second.WaitFor("the agent has the new address", at("203.0.113.9"))
	first.WaitFor("the voters reach each other", func(s map[string]any) bool { return s["leader"] != "" })
	first.OK("table", "create", "t")
	first.OK("put", "t", "k", "v")
	testkit.Eventually(t, "the node at the new address has what was written", func() error {
		if r := second.Run("get", "t", "k", "--local"); r.Out != "v\n" {
			return fmt.Errorf("get: %+v", r)
		}
		return nil
	})
	third.WaitFor("the agent has its former address", at("203.0.113.4"))
	if nat.WaitFor("the host behind NAT is as it was", at("198.51.100.1")); natAgent.Said(startsAgain) == nil {
		t.Error("a node whose host never had its address has started again")
	}
}

// stableIPv6 is the address of a host from addPrivateHost that survives a reboot.
const stableIPv6 = "2001:db8:7::1"

// addPrivateHost makes a host with IPv6 privacy extensions. Beside stableIPv6, it has a temporary address, which the kernel prefers.
func addPrivateHost(t *testing.T, host, script string) {
	t.Helper()
	addHost(t, host, `cable
		ip netns exec $host sh -ec 'cd /proc/sys/net/ipv6/conf/eth0; echo 0 >accept_dad; echo 2 >use_tempaddr'
		ip -n $host address add `+stableIPv6+`/64 dev eth0 mngtmpaddr nodad
		`+script)
	testkit.Eventually(t, "the host has a temporary address", func() error {
		out, err := exec.Command("ip", "-n", host, "-6", "address", "show", "temporary", "-tentative").CombinedOutput()
		if err != nil || len(out) == 0 {
			return fmt.Errorf("ip has printed %q, with the error %v", out, err)
		}
		return nil
	})
}

// TestCheckConfig_StableAddress ensures that a host with a temporary IPv6 address advertises its stable one, however it finds it.
func TestCheckConfig_StableAddress(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		script string
		flags  []string
	}{
		"route to a member": {flags: []string{"--join", "2001:db8:7::2"}},
		"default route":     {script: "ip -n $host -6 route add default via 2001:db8:7::fe"},
		"no route":          {},
	} {
		t.Run(name, func(t *testing.T) {
			ownHosts(t)
			addPrivateHost(t, "n1", tt.script)
			enter(t, "n1")
			dir := kit.ShortDir(t)
			clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
			args := []string{"agent", "--check-config", "--name", "n1", "--data-dir", dir, "--run-dir", filepath.Join(dir, "run"),
				"--secret-file", filepath.Join(dir, "secret"), "--http", ""}
			check := clitest.StartChild(t, nil, append(args, tt.flags...)...)
			if code := check.Exit(); code != cli.ExitOK {
				t.Errorf("exit %d", code)
			}
			clitest.Has(t, check.Out.String(), "the other nodes reach this one at "+stableIPv6+"\n")
		})
	}
}

// TestAgent_LeavesTemporaryAddress ensures that a node which had to start with a temporary IPv6 address moves to the stable one once the
// kernel offers that, although the cluster works.
func TestAgent_LeavesTemporaryAddress(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ownHosts(t)
	// The kernel avoids a source address whose label differs from that of the destination.
	const label = "prefix " + stableIPv6 + "/128 label 99"
	addPrivateHost(t, "n1", "ip -n $host -6 route add default via 2001:db8:7::fe; ip -n $host addrlabel add "+label)
	enter(t, "n1")
	c, _ := addressAgent(t, "n1", trust.NewSecret(), "--bootstrap-expect", "1")
	isStable := at("[" + stableIPv6 + "]")
	if isStable(c.Object("status")) {
		t.Fatal("the node has not started with the temporary address")
	}

	shell(t, "ip -n n1 addrlabel del "+label)
	c.WaitFor("the agent has the stable address", isStable)
}

// TestAgent_WithoutDNS ensures that an agent starts while nobody knows the host name in advertise, with a warning, and takes the
// address of that name once it is known.
func TestAgent_WithoutDNS(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ownHosts(t)
	dir := kit.ShortDir(t)
	hosts, resolver := filepath.Join(dir, "hosts"), filepath.Join(dir, "resolv.conf")
	clitest.WriteFile(t, hosts, []byte("127.0.0.1 localhost\n"))
	clitest.WriteFile(t, resolver, []byte("nameserver 203.0.113.53\noptions timeout:1 attempts:1\n")) // nobody is there
	for from, to := range map[string]string{hosts: "/etc/hosts", resolver: "/etc/resolv.conf"} {
		if err := unix.Mount(from, to, "", unix.MS_BIND, ""); err != nil {
			t.Fatal(err)
		}
	}
	addHost(t, "n1", "cable; ip -n $host address add 203.0.113.1/24 dev eth0")
	enter(t, "n1")
	const metricsAddress = "127.0.0.1:7952"
	c, agent := addressAgent(t, "n1", trust.NewSecret(), "--bootstrap-expect", "1", "--advertise", "mx1.example.com",
		"--http", metricsAddress)
	c.WaitFor("the agent warns", warnsOfAddress)
	c.OK("table", "create", "t")
	c.OK("put", "t", "k", "v")
	clitest.WriteFile(t, hosts, []byte("127.0.0.1 localhost\n198.51.100.1 mx1.example.com\n"))
	c.WaitFor("the agent uses the address of the name", at("198.51.100.1"))
	testkit.Eventually(t, "the agent has finished its second start", func() error {
		if log := agent.Out.String(); strings.Count(log, agentStarted) < 2 {
			return fmt.Errorf("it says %q", log)
		}
		return nil
	})
	if got := c.OK("get", "t", "k"); got != "v\n" {
		t.Errorf("get: %q", got)
	}
	if n := strings.Count(agent.Out.String(), "DNS is not responding"); n != 1 {
		t.Errorf("the reason is %d times in the log", n)
	}
	if n := strings.Count(agent.Out.String(), startsAgain); n != 1 {
		t.Errorf("the node has started again %d times", n)
	}

	// The node has won one election in each run. Alerts on the causes of a restart need counters that outlive it.
	request := "GET /metrics HTTP/1.0\r\n\r\n"
	clitest.Has(t, exchange(t, metricsAddress, request), "\npostraft_events_total{event=\"election\"} 2\n")
}

// exchange sends a request from the host that the test has entered, and returns the whole reply. An http.Client would connect from
// another thread, which is not in that host's network namespace.
func exchange(t *testing.T, address, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	reply, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(reply)
}
