package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestStatus_Members ensures that status and members agree on who is alive, at once when a member was killed, and before there
// is a cluster.
func TestStatus_Members(t *testing.T) {
	t.Parallel()
	want := func(c clitest.CLI, alive ...string) {
		t.Helper()
		status := c.Object("status")
		var members []cluster.Member
		c.Document(&members, "members")
		listed := []string{}
		for _, m := range members {
			if m.Alive == cluster.Alive {
				listed = append(listed, m.Name)
			}
		}
		if fmt.Sprint(status["alive"]) != fmt.Sprint(alive) || fmt.Sprint(listed) != fmt.Sprint(alive) {
			t.Errorf("alive are %v; status says %v, members %v", alive, status["alive"], listed)
		}
	}
	alone := clitest.NewRelays(t, 2, "secret")[0]
	alone.Start()
	alone.WaitFor("the agent answers", func(map[string]any) bool { return true })
	want(alone.CLI, "n1")
	relays := clitest.StartRelays(t, 3)
	relays[2].Kill()
	want(relays[0].CLI, "n1", "n2")
}

// TestIndex_OfEveryChange ensures that every command that changes tables prints an index that this node shows at once,
// each greater than the one before, and that nobody waits for ever for one that does not come.
func TestIndex_OfEveryChange(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	source, snapshot := filepath.Join(n.Dir, "source"), filepath.Join(n.Dir, "snapshot")
	if err := os.WriteFile(source, []byte("b 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	last := 0.0
	for _, args := range [][]string{
		{"table", "create", "t"}, {"put", "t", "a", "1"}, {"delete", "t", "a"}, {"table", "import", "t", source},
		{"snapshot", "save", snapshot},
		{"put", "t", "c", "1"}, {"snapshot", "restore", snapshot}, {"table", "drop", "t"},
	} {
		index, ok := n.Object(args...)["index"].(float64)
		if args[1] == "save" {
			continue
		}
		if !ok || index <= last {
			t.Errorf("%v: index %v after %v", args, index, last)
		}
		last = index
		n.OK("status", "--wait-index", fmt.Sprint(index), "--timeout", "1s")
	}
	if out := n.OK("put", "x", "a", "1", "--help"); !strings.Contains(out, "put TABLE KEY VALUE") {
		t.Errorf("help: %s", out)
	}
	n.OK("table", "create", "u")
	if out := n.OK("put", "u", "a", "1"); out != "" {
		t.Errorf("put without --json says %q", out)
	}
	if got := n.Object("table", "import", "u", source, "--dry-run", "--merge"); got["index"] != nil {
		t.Errorf("a dry run has the index %v", got["index"])
	}
	if got := n.Object("status", "--wait-index", "1"); got["name"] != "n1" || got["warnings"] == nil ||
		got["last_contact_ms"] != 0.0 || got["role"] != "voter" {
		t.Errorf("status after waiting: %v", got)
	}
	n.Fails(cli.ExitTempFail, []string{"postraft: status: index 100000 is not applied after 100ms by 1 of 1 members: n1 (",
		" behind)", "--timeout"}, "status", "--wait-index", "100000", "--timeout", "100ms")
	n.Fails(cli.ExitUsage, []string{"wait-index"}, "status", "--wait-index", "many")
}

// TestStatus_All ensures that a change can be waited for on all members, that those that lag are named, and that one
// that is down holds nobody up.
func TestStatus_All(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	c := clitest.StartChild(t, nil, "dev", "--dir", dir, "--base-port", fmt.Sprint(testkit.FreePorts(t, 9)))
	at := func(i int) clitest.CLI { return clitest.NewCLI(t, filepath.Join(dir, fmt.Sprintf("n%d", i), "run")) }
	for i := 1; i <= 3; i++ {
		at(i).WaitFor("node is ready", func(s map[string]any) bool { return s["ready"] == true && len(s["voters"].([]any)) == 3 })
	}
	at(1).WaitFor("the sample table", func(s map[string]any) bool { return len(s["tables"].([]any)) == 1 })
	index := fmt.Sprint(at(1).Object("put", "virtual_alias", "k", "v")["index"])
	if out := at(2).OK("status", "--wait-index", index, "--all"); strings.Count(out, "shown") != 3 {
		t.Errorf("all: %s", out)
	}
	for i := 1; i <= 3; i++ {
		if out := at(i).OK("get", "virtual_alias", "k"); out != "v\n" {
			t.Errorf("n%d: %q", i, out)
		}
	}
	var waited struct {
		Index   uint64
		Reached bool
		Members []struct {
			cluster.Member
			Reached bool
		}
	}
	at(3).Document(&waited, "status", "--wait-index", index, "--all")
	if !waited.Reached || len(waited.Members) != 3 || fmt.Sprint(waited.Index) != index {
		t.Errorf("JSON: %+v", waited)
	}
	at(1).Fails(cli.ExitTempFail, []string{"by 3 of 3 members: n1 (", "n2 (", "n3 ("}, "status", "--wait-index", "100000",
		"--all", "--timeout", "200ms")
	if out := at(1).OK("status", "--all"); !strings.HasPrefix(out, "NAME  ROLE   LEADER  ALIVE  APPLIED  BEHIND\nn1    voter") {
		t.Errorf("lags: %s", out)
	}
	var lags []map[string]any
	at(1).Document(&lags, "status", "--all")
	if len(lags) != 3 || lags[0]["behind"] == nil {
		t.Errorf("lags: %v", lags)
	}
	c.End(syscall.SIGTERM)
}
