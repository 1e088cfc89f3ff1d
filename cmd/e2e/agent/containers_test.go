package agent

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAgent_LeaveOnStop ensures that an agent leaves at SIGTERM, and joins again if its disk is still there at the next start. The
// last voter must keep the tables.
func TestAgent_LeaveOnStop(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t, "--leave-on-stop")
	first.OK("table", "create", "t")
	first.OK("put", "t", "k", "v")
	flags := []string{"--name", "n2", "--leave-on-stop", "--zone", "west", "--remove-after", "1d", "--join", first.Gossip}
	second := clitest.JoinAgent(t, first, flags...)
	for round := range 2 {
		if out := second.OK("members") + second.OK("get", "t", "k"); !strings.HasSuffix(out, "west\nv\n") {
			t.Errorf("members and value: %s", out)
		}
		code, _ := second.End(syscall.SIGTERM)
		if members := first.OK("members"); code != 0 || strings.Contains(members, "n2") {
			t.Fatalf("exit %d, members: %s", code, members)
		}
		if round == 0 {
			second = clitest.StartAgentIn(t, second.Dir, flags...)
		}
	}
	id := first.Object("status")["id"]
	first.End(syscall.SIGTERM)
	// Without --name, the host's name would be another one.
	clitest.StartChild(t, nil, slices.Delete(first.Cmd.Args[1:], 1, 3)...)
	first.WaitFor("the same server is back", func(s map[string]any) bool { return s["id"] == id && s["ready"] == true })
	if got := first.OK("get", "t", "k"); got != "v\n" {
		t.Errorf("value %q", got)
	}
}

// TestAgent_LeaveOnStopFails ensures that an agent whose departure would lose quorum exits with an error after leave_timeout, and
// that the member which has failed can be removed by its ID.
func TestAgent_LeaveOnStopFails(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t, "--voters", "1", "--leave-on-stop", "--leave-timeout", "1s")
	second := clitest.JoinAgent(t, first, "--name", "n2", "--nonvoter", "--join", first.Gossip)
	code, _ := first.End(syscall.SIGTERM)
	if err := first.Said("could not leave the cluster within leave_timeout (1s)"); code != 75 || err != nil {
		t.Fatalf("exit %d: %v", code, err)
	}

	id := fmt.Sprint(second.Object("status")["id"])
	second.End(syscall.SIGTERM)
	first = clitest.StartAgentIn(t, first.Dir, "--voters", "1")
	first.OK("remove", id)
	if members := first.OK("members"); strings.Contains(members, id) {
		t.Errorf("members: %s", members)
	}
}

// TestAgent_JoinBySRV ensures that agents find each other by SRV records. Two pairs that each know only themselves at first must
// ask again, and form one cluster.
func TestAgent_JoinBySRV(t *testing.T) {
	t.Parallel()
	ownHosts(t)
	ownNames(t, "")
	addHost(t, "host", "cable; ip -n $host address add 203.0.113.1/24 dev eth0")
	enter(t, "host")
	var complete atomic.Bool
	serveRecords(t, func(q dnsmessage.Question) dnsmessage.ResourceBody {
		if q.Type != dnsmessage.TypeSRV {
			return &dnsmessage.AResource{A: [4]byte{203, 0, 113, 1}}
		}
		port := uint16(8000)
		if strings.Contains(q.Name.String(), "pair1") && !complete.Load() {
			port = 8002
		}
		return &dnsmessage.SRVResource{Port: port, Target: dnsmessage.MustNewName("relay.example.com.")}
	})
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, dir+"/secret", []byte(trust.NewSecret()))
	var agents []*kit.Child
	for i := range 4 {
		agents = append(agents, clitest.StartChild(t, nil, "agent", "--name", fmt.Sprint("n", i),
			"--data-dir", fmt.Sprint(dir, "/data", i), "--run-dir", fmt.Sprint(dir, "/run", i), "--secret-file", dir+"/secret",
			"--http", "", "--bind", fmt.Sprint(":", 7000+i), "--gossip", fmt.Sprint(":", 8000+i), "--bootstrap-expect", "4",
			"--join", fmt.Sprintf("_gossip._tcp.pair%d.example.com", i/2)))
	}
	for i, agent := range agents {
		testkit.Eventually(t, "the pairs meet", func() error { return agent.Said(fmt.Sprint("member=n", i^1)) })
	}
	complete.Store(true)
	clitest.NewCLI(t, dir+"/run3").WaitFor("one cluster forms", func(s map[string]any) bool { return fmt.Sprint(s["voters"]) == "[n0 n1 n2 n3]" })
}
