package cluster

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestRecover ensures that a data directory is recovered only when its agent is stopped, its name is right and
// the operator agrees, and that its agent then runs with every entry.
func TestRecover(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("k 1\n", "table", "import", "a", "-")
	data := filepath.Join(n.Dir, "data")
	here := []string{"recover", "--data-dir", data}
	n.Fails(cli.ExitData, []string{"another agent uses this data directory; stop the agent first"}, append(here, "--yes")...)
	if code, _ := n.Child.End(syscall.SIGTERM); code != cli.ExitOK {
		t.Fatalf("agent ended with %d", code)
	}
	n.Fails(cli.ExitUsage, []string{"belongs to the node n1, not to n2"}, "recover", "--data-dir", data, "--name", "n2", "--yes")
	n.Fails(cli.ExitData, []string{"no cluster state found"}, "recover", "--data-dir", t.TempDir(), "--yes")
	if r := n.RunIn("no\n", here...); r.Code != cli.ExitUsage || !strings.Contains(r.Err, "nothing was changed") {
		t.Errorf("not confirmed: %+v", r)
	}
	if r := n.RunIn("yes\n", here...); r.Code != cli.ExitOK || !strings.Contains(r.Out, "n1 is a cluster of its own now") {
		t.Errorf("confirmed: %+v", r)
	}
	info := n.Object(append(here, "--name", "n1", "--yes")...)
	if clitest.Fields(info) != "applied_index id last_log_index last_log_term name recovered servers snapshot_index tables" || info["recovered"] != true {
		t.Errorf("recover --json: %v", info)
	}
	again := clitest.StartAgentIn(t, n.Dir)
	if out := again.OK("get", "a", "k"); out != "1\n" {
		t.Errorf("get: %q", out)
	}
	again.OK("put", "a", "k", "2")
}
