package postfix

import (
	"fmt"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// newAgent returns an agent that is a cluster of its own and may enter Postfix's directories. It has not been started.
func newAgent(t *testing.T, args ...string) *kit.Agent {
	t.Helper()
	n := kit.NewCluster(t, kit.ClusterConfig{Size: 1, Program: kit.Program(t, "postraft")})[0]
	n.RunAs("postfix")
	n.Args = append(n.Args, args...)
	return n
}

// newCluster starts three agents and waits until all of them vote and are ready. They may not enter Postfix's directories.
func newCluster(t *testing.T) []*kit.Agent {
	t.Helper()
	return newClusterWith(t, func(*kit.Agent) {})
}

// newClusterWith is newCluster with a function that may change each node before it starts.
func newClusterWith(t *testing.T, prepare func(*kit.Agent)) []*kit.Agent {
	t.Helper()
	nodes := kit.NewCluster(t, kit.ClusterConfig{Size: 3, Program: kit.Program(t, "postraft")})
	for _, n := range nodes {
		n.RunAs("nobody")
		n.Args = append(n.Args,
			"--proxymap-socket", n.Socket("proxymap"),
			"--proxywrite-socket", n.Socket("proxywrite"),
			"--proxy-read-maps", "proxy:raft:virtual proxy:raft:recipients",
			"--proxy-write-maps", "proxy:raft:virtual proxy:raft:recipients")
		prepare(n)
	}
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		n.AwaitReady(3)
	}
	return nodes
}

// leader returns the leader among nodes and the others.
func leader(t *testing.T, nodes []*kit.Agent) (lead *kit.Agent, others []*kit.Agent) {
	t.Helper()
	testkit.Eventually(t, "leader", func() error {
		lead, others = nil, nil
		for _, n := range nodes {
			s, err := n.Status()
			if err != nil {
				return err
			}
			if s.State == "leader" {
				lead = n
			} else {
				others = append(others, n)
			}
		}
		if lead == nil || len(others) != len(nodes)-1 {
			return fmt.Errorf("none")
		}
		return nil
	})
	return lead, others
}
