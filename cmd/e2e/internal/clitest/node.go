package clitest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A Node is an agent in a child process, and a CLI for it.
type Node struct {
	CLI
	*kit.Agent
}

func newNode(t *testing.T, agent *kit.Agent) *Node {
	return &Node{CLI: NewCLI(t, agent.Path("run")), Agent: agent}
}

// NewRelays returns agents that form a cluster once they are started.
func NewRelays(t *testing.T, count int, secretFile string) []*Node {
	t.Helper()
	var nodes []*Node
	for _, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: count, Program: os.Args[0], SecretFile: secretFile}) {
		agent.Args = append(agent.Args, "--heartbeat-timeout", "1s", "--log-level", "warn")
		nodes = append(nodes, newNode(t, agent))
	}
	return nodes
}

// StartRelays starts agents that form a cluster, and waits until all are ready.
func StartRelays(t *testing.T, count int) []*Node {
	t.Helper()
	return StartRelaysWith(t, count, "secret")
}

// StartRelaysWith is StartRelays with another name for the secret files.
func StartRelaysWith(t *testing.T, count int, secretFile string) []*Node {
	t.Helper()
	nodes := NewRelays(t, count, secretFile)
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		n.AwaitReady(count)
	}
	return nodes
}

// StartAgent starts an agent that forms a cluster alone, and waits until it is ready.
func StartAgent(t *testing.T, args ...string) *Node {
	t.Helper()
	return StartAgentWithEnv(t, nil, args...)
}

// StartAgentWithEnv is StartAgent with more environment variables.
func StartAgentWithEnv(t *testing.T, env []string, args ...string) *Node {
	t.Helper()
	dir := kit.MemoryDir(t)
	WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	return startAgentIn(t, dir, env, append([]string{"--bootstrap-expect", "1"}, args...)...)
}

// JoinAgent starts another agent of the same cluster.
func JoinAgent(t *testing.T, member *Node, args ...string) *Node {
	t.Helper()
	dir := kit.MemoryDir(t)
	WriteFile(t, filepath.Join(dir, "secret"), ReadFile(t, member.Path("secret")))
	return StartAgentIn(t, dir, append([]string{"--join", member.Gossip}, args...)...)
}

// StartAgentIn starts an agent on a directory that has a secret.
func StartAgentIn(t *testing.T, dir string, args ...string) *Node {
	t.Helper()
	return startAgentIn(t, dir, nil, args...)
}

func startAgentIn(t *testing.T, dir string, env []string, args ...string) *Node {
	t.Helper()
	n := newNode(t, kit.NewAgent(t, kit.AgentConfig{Program: os.Args[0], Name: "n1", Dir: dir}))
	n.Env = append(n.Env, env...)
	n.Args = slices.Concat(n.Args, []string{"--heartbeat-timeout", "200ms"}, args)
	n.Start()
	n.AwaitReady(1)
	return n
}

// Send sends a request to admin.sock. The body of the reply is closed when the test ends.
func (n *Node) Send(req *http.Request) *http.Response {
	t := n.CLI.t
	t.Helper()
	socket := http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(n.RunDir, api.AdminSocket))
	}}
	resp, err := socket.RoundTrip(req)
	kit.Must(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// WarnsOfFile waits until the status has a warning of a watched file with this text, or no such warning if text is empty.
func (n *Node) WarnsOfFile(text string) {
	n.CLI.t.Helper()
	// The agent may first have to parse many megabytes, under the race detector.
	testkit.Within(n.CLI.t, testkit.LongPatience, "the warning of the file: "+text, func() error {
		out := n.OK("status")
		if strings.Contains(out, "WARNING: watch_file: ") != (text != "") || !strings.Contains(out, text) {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// Finds waits until a key has a value; "" means none.
func (n *Node) Finds(table, key, value string) {
	n.CLI.t.Helper()
	testkit.Eventually(n.CLI.t, table+" has "+key+" = "+value, func() error {
		if r := n.Run("get", table, key); r.Out != value && r.Out != value+"\n" {
			return fmt.Errorf("%q %s", r.Out, r.Err)
		}
		return nil
	})
}

// Warns waits until the status has a warning with all of the words, or none of "source" if there are no words.
func (n *Node) Warns(words ...string) {
	n.CLI.t.Helper()
	testkit.Eventually(n.CLI.t, fmt.Sprintf("a warning with %q", words), func() error {
		out := n.OK("status")
		if strings.Contains(out, ServerPassword) || strings.Contains(n.Child.Out.String(), ServerPassword) {
			n.CLI.t.Fatalf("the password is shown: %s", out)
		}
		for line := range strings.Lines(out) {
			isMissing := func(word string) bool { return !strings.Contains(line, word) }
			if len(words) > 0 && strings.HasPrefix(line, "WARNING: source: ") && !slices.ContainsFunc(words, isMissing) {
				return nil
			}
		}
		if len(words) == 0 && !strings.Contains(out, "WARNING: source: ") {
			return nil
		}
		return fmt.Errorf("%s", out)
	})
}

// StartNonvoter starts an agent n2 that joins the cluster of n.
func (n *Node) StartNonvoter(args ...string) *Node {
	n.CLI.t.Helper()
	return JoinAgent(n.CLI.t, n, append([]string{"--name", "n2", "--nonvoter"}, args...)...)
}
