package tables

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAgent_WatchFile ensures that an agent imports the files of its settings, again when they have changed, and not when
// too much is gone or a rule is bad; that the command does the same; and that the history tells.
func TestAgent_WatchFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "our virtual, and {more}")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a 1\nb 1\nc 1\nd 1\n")
	rules := filepath.Join(t.TempDir(), "networks")
	if err := os.WriteFile(rules, []byte("192.0.2.0/24 OK\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t, "--watch-file", "{ virtual = "+path+" }", "--watch-file", "cidr:networks="+rules)
	has := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the table is as wanted", func() error {
			if r := n.Run("list", "virtual"); r.Out != want {
				return fmt.Errorf("it is %+v", r)
			}
			return nil
		})
	}
	has("a\t1\nb\t1\nc\t1\nd\t1\n")
	write("# nothing\n")
	testkit.Eventually(t, "the agent refuses to empty the table",
		func() error { return n.Child.Said("it would delete 4 of 4 entries") })
	has("a\t1\nb\t1\nc\t1\nd\t1\n")
	write("a 1\nb 2\nc 1\n")
	has("a\t1\nb\t2\nc\t1\n")
	finds := func(table, key, want string) {
		t.Helper()
		testkit.Eventually(t, "the rules are as wanted", func() error {
			if r := n.Run("get", table, key); r.Out != want {
				return fmt.Errorf("%s: %+v", table, r)
			}
			return nil
		})
	}
	finds("networks", "192.0.2.1", "OK\n")
	if err := os.WriteFile(rules, []byte("192.0.2.0/24 OK\n192.0.2.0/33 OK\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the agent names the bad rule", func() error { return n.Child.Said("line 2: bad mask length") })
	finds("networks", "192.0.2.1", "OK\n")
	out := n.OK("status")
	if !strings.Contains(out, "WARNING: watch_file: cannot import "+rules+" into table networks, since 2") ||
		!strings.Contains(out, ": line 2") {
		t.Errorf("status: %s", out)
	}
	if err := os.WriteFile(rules, []byte("192.0.2.0/24 OK\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the status is free of it", func() error {
		if out := n.OK("status"); strings.Contains(out, "WARNING") {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})
	if out := n.OK("history", "virtual", "b"); !strings.Contains(out, "watch-file  n1    1       2\n") {
		t.Errorf("history: %s", out)
	}

	senders := filepath.Join(t.TempDir(), "senders")
	if err := os.WriteFile(senders, []byte("/^a/ REJECT\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	clitest.StartChild(t, []string{"POSTRAFT_RUN_DIR=" + n.RunDir}, "table", "watch-file", "senders", senders, "--type", "regexp")
	finds("senders", "abc", "REJECT\n")
}

// TestAgent_WatchFileRestart ensures that an agent that starts again undoes no change that was made since it has imported its
// file, and imports a file that has changed meanwhile; and that a new node does not restore what its old copy says.
func TestAgent_WatchFileRestart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path, copied := filepath.Join(t.TempDir(), "source"), filepath.Join(t.TempDir(), "copy")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(path, "a 1\nb 1\n")
	write(copied, "a 1\nb 1\n")
	n := clitest.StartAgent(t, "--watch-file", "t="+path)
	has := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the table is as wanted", func() error {
			if r := n.Run("list", "t"); r.Out != want {
				return fmt.Errorf("it is %+v", r)
			}
			return nil
		})
	}
	// leaves waits until an agent says why it does not import its file.
	leaves := func(agent *clitest.Node, why, want string) {
		t.Helper()
		testkit.Eventually(t, "the agent has looked at its file", func() error {
			if out := n.OK("list", "t"); out != want {
				t.Fatalf("the agent has made the table %q", out)
			}
			return agent.Child.Said(why)
		})
	}
	again := func() {
		t.Helper()
		n.End(syscall.SIGTERM)
		n = clitest.StartAgentIn(t, n.Dir, "--watch-file", "t="+path, "--log-level", "debug")
	}
	has("a\t1\nb\t1\n")
	// An agent that is stopped before it has learned the outcome of an import repeats that import.
	testkit.Eventually(t, "the agent knows of its import", func() error { return n.Child.Said(`msg="table imported" file=`) })
	n.Run("put", "t", "c", "3", "--force") // it warns of the file
	again()
	leaves(n, "file has not changed since it was imported", "a\t1\nb\t1\nc\t3\n")
	n.End(syscall.SIGTERM)
	write(path, "a 1\nb 2\n")
	again()
	has("a\t1\nb\t2\n")

	dir := kit.ShortDir(t)
	secret, err := os.ReadFile(filepath.Join(n.Dir, "secret"))
	if err != nil {
		t.Fatal(err)
	}
	write(filepath.Join(dir, "secret"), string(secret))
	if err := os.Chmod(filepath.Join(dir, "secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	newcomer := clitest.StartAgentIn(t, dir, "--name", "n2", "--join", n.Gossip, "--watch-file", "t="+copied)
	const why = "this node has never imported it, and the table has different entries"
	leaves(newcomer, why, "a\t1\nb\t2\n")
	if out := newcomer.OK("status"); !strings.Contains(out, why) {
		t.Errorf("status: %s", out)
	}
	write(copied, "a 1\nb 3\n")
	has("a\t1\nb\t3\n")
}

// TestAgent_WatchFileHeldBack ensures that the status names a file that is not imported because its table has other entries, also
// after a restart, and until that is no longer so.
func TestAgent_WatchFileHeldBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	n := startAgentHeldBack(t, path)
	again := func() {
		t.Helper()
		n.End(syscall.SIGTERM)
		n = clitest.StartAgentIn(t, n.Dir, "--watch-file", "t="+path, "--log-level", "debug")
	}
	again()
	n.WarnsOfFile(heldBack)
	n.OK("table", "import", "t", path)
	n.WarnsOfFile("")
	n.Run("put", "t", "c", "3", "--force") // it warns of the file
	again()
	testkit.Eventually(t, "the file is read", func() error { return n.Child.Said("file has not changed since it was imported") })
	if out := n.OK("list", "t"); out != "a\t1\nb\t2\nc\t3\n" {
		t.Errorf("the restart has changed the table: %s", out)
	}
}

// TestAgent_WatchFileEditedWhileOutdated ensures that no edit lets the rest of an outdated file overwrite the table, and that the file is
// imported once it has caught up.
func TestAgent_WatchFileEditedWhileOutdated(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	n := startAgentHeldBack(t, path)
	n.Run("put", "t", "newer", "1", "--force") // It warns of the file.
	for _, edit := range []struct{ text, warning string }{
		{text: "a 1\nlonely\n", warning: "line 2"},
		{text: "a 1\nb 2\nhabit 1\n", warning: "would delete 1, overwrite 1"},
		{text: "a 1\nb 1\nhabit 1\n", warning: "would delete 1, overwrite 0"},
		{text: "a 1\nb 1\nhabit 1\nnewer 1\n"},
	} {
		clitest.WriteFile(t, path, []byte(edit.text))
		n.WarnsOfFile(edit.warning)
		n.Finds("t", "newer", "1")
		n.Finds("t", "b", "1")
	}
	n.Finds("t", "habit", "1")
}

// TestAgent_WatchFileNewCluster ensures that a node which moves to another cluster imports its file again: there is no such table.
func TestAgent_WatchFileNewCluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte("a 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t, "--watch-file", "t="+path)
	n.Finds("t", "a", "1")
	n.End(syscall.SIGTERM)
	dir := kit.MemoryDir(t)
	if err := os.Link(filepath.Join(n.Dir, "secret"), filepath.Join(dir, "secret")); err != nil {
		t.Fatal(err)
	}
	other := clitest.StartAgentIn(t, dir, "--name", "n2", "--bootstrap-expect", "1")
	clitest.StartAgentIn(t, n.Dir, "--reset", "--join", other.Gossip, "--watch-file", "t="+path)
	other.Finds("t", "a", "1")
}

// heldBack says why an agent does not import a file.
const heldBack = "this node has never imported it, and the table has different entries"

// startAgentHeldBack starts an agent that watches a file for the table t, which has other entries. It waits for the warning.
func startAgentHeldBack(t *testing.T, path string) *clitest.Node {
	t.Helper()
	if err := os.WriteFile(path, []byte("a 1\nb 2\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t)
	if r := n.RunIn("a 1\nb 1\n", "table", "import", "t", "-"); r.Code != 0 {
		t.Fatalf("import: %+v", r)
	}
	n.End(syscall.SIGTERM)
	n = clitest.StartAgentIn(t, n.Dir, "--watch-file", "t="+path)
	n.WarnsOfFile(heldBack)
	return n
}
