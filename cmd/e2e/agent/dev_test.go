package agent

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestDev_Cluster ensures that dev brings up three nodes that answer Postfix's protocol, that every command that
// needs the leader works on every node, and that all ends with the signal.
func TestDev_Cluster(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(kit.ShortDir(t), "a b")
	began := time.Now()
	c := clitest.StartChild(t, []string{"POSTRAFT_VOTERS=nonsense, which is not for the children"}, "dev", "--dir", dir,
		"--base-port", strconv.Itoa(testkit.FreePorts(t, 9)))
	at := func(i int) clitest.CLI { return clitest.NewCLI(t, filepath.Join(dir, fmt.Sprintf("n%d", i), "run")) }
	for i := 1; i <= 3; i++ {
		at(i).WaitFor("node is ready with the sample table", func(s map[string]any) bool {
			return s["ready"] == true && s["leader"] != "" && len(s["voters"].([]any)) == 3 && len(s["tables"].([]any)) == 1
		})
	}
	t.Logf("three nodes are up after %v", time.Since(began))
	if info, err := os.Stat(filepath.Join(dir, "secret")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("secret: %v %v", info, err)
	}
	for i := 1; i <= 3; i++ {
		p := clitest.DialProxymap(t, filepath.Join(at(i).RunDir, "proxymap"))
		if got := p.Lookup("raft:virtual_alias", "sales@example.com"); got != "status=0 value=carol@example.com" {
			t.Errorf("lookup on n%d: %s", i, got)
		}
		// Writes on any node, seen at once there.
		key := fmt.Sprintf("k%d", i)
		at(i).OK("put", "virtual_alias", key, "v")
		if got := p.Lookup("raft:virtual_alias", key); got != "status=0 value=v" {
			t.Errorf("lookup after put on n%d: %s", i, got)
		}
		if got := at(i%3+1).OK("get", "--consistent", "virtual_alias", key); got != "v\n" {
			t.Errorf("consistent get on another node: %q", got)
		}
		table := fmt.Sprintf("t%d", i)
		if r := at(i).RunIn("a 1\n", "table", "import", table, "-"); r.Code != 0 {
			t.Errorf("import on n%d: %+v", i, r)
		}
		at(i%3+1).OK("snapshot", "save", filepath.Join(t.TempDir(), "s"))
		at(i%3+1).OK("table", "drop", table)
	}

	leader := at(1).Object("status")["leader"]
	other := "n1"
	if leader == "n1" {
		other = "n2"
	}
	for i := 1; i <= 3; i++ { // from the leader, from the follower that gets it, from the third
		if out := at(i).OK("transfer-leader", other); out != other+" leads\n" {
			t.Errorf("transfer-leader on n%d: %q", i, out)
		}
	}
	if out := at(3).OK("transfer-leader"); out == other+" leads\n" || !strings.HasSuffix(out, " leads\n") {
		t.Errorf("transfer-leader without a name: %q", out)
	}

	// The node has answered lookups, so the command needs --yes.
	left := at(3).Run("--json", "leave", "--yes")
	if left.Code != 0 || strings.Join(strings.Fields(left.Out), "") != `{"left":"n3"}` {
		t.Errorf("leave: %+v", left)
	}
	clitest.Has(t, left.Err, "Postfix still uses this node")
	testkit.Eventually(t, "the agent of the node that left has stopped", func() error {
		if r := at(3).Run("status", "--timeout", "100ms"); r.Code != cli.ExitNoAgent {
			return fmt.Errorf("exit %d", r.Code)
		}
		return nil
	})
	testkit.Eventually(t, "dev tells of it", func() error {
		if out := c.Out.String(); !strings.Contains(out, "n3 has ended (exit status 0)") {
			return fmt.Errorf("it said %s", out)
		}
		return nil
	})
	for i := 1; i <= 2; i++ {
		at(i).WaitFor("two voters remain", func(s map[string]any) bool { return len(s["voters"].([]any)) == 2 && s["leader"] != "" })
	}

	if code, took := c.End(syscall.SIGTERM); code != 0 {
		t.Errorf("SIGTERM: exit %d after %v", code, took)
	}
	for i := 1; i <= 3; i++ {
		at(i).Fails(cli.ExitNoAgent, nil, "status", "--timeout", "100ms")
	}
	out := c.Out.String()
	for _, want := range []string{"3 nodes are up after", " --run-dir '" + at(2).RunDir + "' list virtual_alias\n",
		"prdemo get virtual_alias info@example.com", "Ctrl-C stops the cluster"} {
		if !strings.Contains(out, want) {
			t.Errorf("dev did not say %q:\n%s", want, out)
		}
	}
}

// TestDev_Refused ensures that dev says what is in its way.
func TestDev_Refused(t *testing.T) {
	c := clitest.NewCLI(t, "/nonexistent")
	c.Fails(cli.ExitUsage, []string{"--nodes 0"}, "dev", "--nodes", "0")
	c.Fails(cli.ExitUsage, []string{"would not fit"}, "dev", "--dir", "/tmp/"+strings.Repeat("x", 120))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	c.Fails(cli.ExitConfig, []string{"port " + port + " is not free", "--base-port"}, "dev", "--dir", kit.ShortDir(t), "--base-port", port)
}

// TestKeygenAndVersion ensures that the commands that need no agent work without one.
func TestKeygenAndVersion(t *testing.T) {
	c := clitest.NewCLI(t, "/nonexistent")
	if a, b := c.OK("keygen"), c.OK("keygen"); len(a) != 44 || a == b {
		t.Errorf("keygen: %q, %q", a, b)
	}
	if got := c.Object("keygen")["secret"]; got == nil {
		t.Error("keygen --json has no secret")
	}
	c.Fails(cli.ExitUsage, []string{`unknown command "tcsh"`}, "completion", "tcsh")
	if got := c.Object("version"); got["version"] != "unknown" || clitest.Fields(got) != "commit go platform version" {
		t.Errorf("version: %v", got)
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if out := c.OK("completion", shell); !strings.Contains(out, "postraft") {
			t.Errorf("completion %s: %q", shell, out)
		}
	}
}
