package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// troubles returns what is wrong in the status of a node, or "" if all is well.
func troubles(n *clustertest.Node) string {
	s := n.Status()
	all := slices.Concat(s.Warnings, s.Failed, slices.Collect(maps.Values(s.Faults)))
	if s.Disk != nil || s.Leader == "" || s.Strangers.Count > 0 || len(s.Voters) < s.VotersWanted {
		all = append(all, fmt.Sprintf("disk %v, leader %q, strangers %v, voters %v", s.Disk, s.Leader, s.Strangers, s.Voters))
	}
	return strings.Join(all, "\n")
}

// TestStatus_MemberAway ensures that a member that was killed is called failed.
func TestStatus_MemberAway(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		asked, away := c.Followers()[0], c.Followers()[1]
		away.Kill()
		testkit.Eventually(t, "the member that is away is called failed", func() error {
			s := asked.Status()
			if len(s.Failed) != 1 || s.Failed[0] != away.Config.Name {
				return fmt.Errorf("failed %v, warnings %q", s.Failed, s.Warnings)
			}
			return nil
		})
	})
}

// TestStatus ensures that a cluster that is well has nothing to warn of, and that its tables contain every committed entry.
func TestStatus(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for _, n := range c.Nodes {
			testkit.Eventually(t, "no warnings", func() error {
				s := n.Status()
				if troubles(n) != "" || len(s.Alive) != 3 || len(s.Failed) > 0 || s.Role != cluster.RoleVoter ||
					s.VotersWanted != 3 || s.Behind > 0 || s.Disk != nil {
					return fmt.Errorf("%+v", s)
				}
				if leads := s.State == "leader"; leads != (s.Staleness == 0) || s.Staleness > 5*time.Second {
					return fmt.Errorf("%s, stale for %v", s.State, s.Staleness)
				}
				return nil
			})
		}
		rest := c.Leader()
		for _, n := range c.Followers() {
			n.Kill()
		}
		testkit.Eventually(t, "warnings and staleness", func() error {
			s := rest.Status()
			if s.Leader != "" || len(s.Failed) != 2 || s.Staleness == 0 {
				return fmt.Errorf("%q, failed %v, stale for %v", s.Warnings, s.Failed, s.Staleness)
			}
			return nil
		})
	})
}

// showFault returns a check that each node warns of a fault, and lists it with the member. An empty text means that there must be
// none.
func showFault(c *clustertest.Cluster, nodes []*clustertest.Node, member, text string) func() error {
	return func() error {
		for _, n := range nodes {
			warnings := troubles(n)
			members, err := n.Members(context.Background())
			at := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Name == member })
			switch {
			case err != nil:
				return err
			case text == "" && (warnings != "" || at >= 0 && members[at].Fault != ""):
				return fmt.Errorf("%s warns of %q, members %+v", n.Config.Name, warnings, members)
			case text != "" && (!strings.Contains(warnings, text) || at < 0 || !strings.Contains(members[at].Fault, text)):
				return fmt.Errorf("%s warns of %q, members %+v", n.Config.Name, warnings, members)
			}
		}
		return nil
	}
}

// TestFault_BlockedPort ensures that every node names a voter whose port a firewall blocks, and a new node that cannot join for
// the same reason; that the log does so once; and that all is well when the ports are open.
func TestFault_BlockedPort(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		var log bytes.Buffer // each node writes to it through the same handler; read when all have ended
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		edit := func(cfg *cluster.Config) {
			links.Join(cfg)
			cfg.Logger = logger
		}
		c := clustertest.New(t, 3, edit)
		blocked := c.Followers()[0]
		newcomer := c.FreePort()
		links.Block(blocked.Config.Bind, newcomer)
		c.Add(func(cfg *cluster.Config) {
			cfg.Bind = newcomer
			edit(cfg)
		})
		_, port, _ := net.SplitHostPort(blocked.Config.Bind)
		testkit.Within(t, testkit.LongPatience, "every node names the voter", showFault(c, c.Nodes[:3], blocked.Config.Name, blocked.Config.Name+
			" is not receiving log entries: its port "+port+" is unreachable at 127.0.0.1"))
		c.Eventually("every node names the newcomer", showFault(c, c.Nodes, "n4", "n4 cannot join: its port"))
		links.Heal()
		c.Nodes[3].WaitReady()
		c.Eventually("the fault is over", func() error {
			for _, n := range c.Nodes {
				if s := n.Status(); len(s.Faults) > 0 {
					return fmt.Errorf("%s: %q", s.Name, s.Faults)
				}
			}
			return nil
		})
		for _, n := range c.Nodes {
			n.Kill()
		}
		if n := strings.Count(log.String(), blocked.Config.Name+" is not receiving log entries"); n != 1 {
			t.Errorf("logged %d times:\n%s", n, log.String())
		}
	})
}

// TestFault_BlockedLeader ensures that a leader hands over if a firewall blocks its port: the others cannot send it their
// changes.
func TestFault_BlockedLeader(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		blocked := c.Leader()
		links.Block(blocked.Config.Bind)
		for _, n := range c.Nodes {
			if n != blocked {
				n.Put("t", n.Config.Name, "v")
				if n.CallsLeaderSilent() { // then the new leader would hand over too
					t.Errorf("%s blames the new leader for the silence of the old one", n.Config.Name)
				}
			}
		}
		testkit.Within(t, testkit.LongPatience, "every node names it", showFault(c, c.Nodes, blocked.Config.Name, blocked.Config.Name+" is not receiving log entries: its port"))
	})
}

// TestFault_FullDisk ensures that every node says that the disk of one is full, also when the leader changes meanwhile.
func TestFault_FullDisk(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, disks := onFaultyDisks(t, 3)
		full := c.Followers()[0]
		disks[full].Fail(syscall.ENOSPC)
		leader := c.Leader()
		leader.Put("t", "k", "v")
		c.Eventually("the disk fails, then another node leads", func() error {
			if full.Status().Disk == nil {
				return fmt.Errorf("%s has not noticed it", full.Config.Name)
			}
			return leader.TransferLeader(t.Context(), "")
		})
		testkit.Within(t, testkit.LongPatience, "every node says so", showFault(c, c.Nodes, full.Config.Name, "disk failure on "+full.Config.Name+": no space left in"))
		disks[full].Heal()
		c.Eventually("all is well again", showFault(c, c.Nodes, full.Config.Name, ""))
	})
}

// TestLog_Restarts ensures that raft and memberlist log no warning when nodes stop, are killed, and start again.
func TestLog_Restarts(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Logger = logger })
		c.Leader().Create("t")
		for i, n := range c.Nodes {
			if n == c.Leader() {
				c.Eventually("another node leads", func() error { return n.TransferLeader(t.Context(), "") })
			}
			n.Close()
			n.Start()
			n.Put("t", fmt.Sprint("closed", i), "v")
			n.Kill()
			c.Leader().Put("t", fmt.Sprint("killed", i), "v")
			n.Start()
			c.Agree()
		}
		for _, n := range c.Nodes {
			n.Kill()
		}
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, " part=") {
				t.Error(line)
			}
		}
	})
}
