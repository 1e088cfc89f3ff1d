package tmp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	command "postraft/cmd/internal/cli"

	"postraft/dict/testkit"
)

// TestRestore_Source ensures that a restore is refused, as a put is, if the source of the table would undo it; that --force does
// it; and that the restore of a whole snapshot is done and says what will not stay.
func TestRestore_Source(t *testing.T) {
	t.Parallel()
	n := startAgent(t, "--source", "t={command:/bin/echo a b}", "--source-interval", "1h")
	n.finds("t", "a", "b")
	n.ok("put", "t", "c", "d", "--force")
	file := filepath.Join(t.TempDir(), "saved")
	n.ok("snapshot", "save", file)
	version := fmt.Sprint(n.object("table", "info", "t")["version"])
	n.ok("delete", "t", "c", "--force")

	refused := []string{"table t follows command:/bin/echo, which would undo the change within 1h", "--force"}
	n.fails(command.ExitUsage, refused, "table", "restore", "t", "--at-version", version)
	n.fails(command.ExitUsage, refused, "snapshot", "restore", file, "--table", "t")
	n.finds("t", "c", "")
	if out := n.ok("table", "restore", "t", "--at-version", version, "--dry-run"); !strings.Contains(out, "1 added") {
		t.Errorf("dry run: %s", out)
	}
	n.ok("table", "restore", "t", "--at-version", version, "--force")
	n.finds("t", "c", "d")
	n.ok("delete", "t", "c", "--force")
	n.ok("snapshot", "restore", file, "--table", "t", "--force")
	n.finds("t", "c", "d")
	n.ok("delete", "t", "c", "--force")
	r := n.run("snapshot", "restore", file)
	if r.code != 0 || r.out != "t: restored\n" || !strings.Contains(r.err, "table t follows command:/bin/echo") {
		t.Errorf("restore of the whole snapshot: %+v", r)
	}
	n.finds("t", "c", "d")
}

// TestPut_WatchFile ensures that a change of a table which a relay fills from a file is made, and that every relay says where the
// file is that will undo it.
func TestPut_WatchFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte("a 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	first := startAgent(t)
	first.ok("table", "create", "other")
	second := first.startNonvoter("--watch-file", "t="+path)
	first.finds("t", "a", "1")
	version := fmt.Sprint(first.object("table", "info", "t")["version"])
	for _, n := range []*node{first, second} {
		restore := []string{"table", "restore", "t", "--at-version", version}
		for _, args := range [][]string{{"put", "t", "k", "v"}, {"delete", "t", "k"}, restore} {
			testkit.Eventually(t, strings.Join(args, " ")+" warns", func() error {
				if args[0] == "delete" {
					n.run("put", "t", "k", "v")
				}
				r := n.run(args...)
				if r.code != 0 {
					t.Fatalf("%v: %+v", args, r)
				}
				if !strings.HasPrefix(r.err, "postraft: warning: ") || !strings.Contains(r.err, path) || !strings.Contains(r.err, "n2") {
					return errors.New(r.err)
				}
				return nil
			})
		}
		n.ok("put", "other", "k", "v")
	}
}

// startNonvoter starts an agent n2 that joins the cluster of n.
func (n *node) startNonvoter(args ...string) *node {
	n.cli.t.Helper()
	dir := shortDir(n.cli.t)
	if err := os.Link(filepath.Join(n.dir, "secret"), filepath.Join(dir, "secret")); err != nil {
		n.cli.t.Fatal(err)
	}
	return startAgentIn(n.cli.t, dir, append([]string{"--name", "n2", "--join", n.gossip, "--nonvoter"}, args...)...)
}

// TestPut_SourceElsewhere ensures that a relay whose own settings name no source refuses what the sources of the leader would undo.
func TestPut_SourceElsewhere(t *testing.T) {
	t.Parallel()
	first := startAgent(t, "--source", "t={command:/bin/echo a b}", "--source-interval", "1h")
	second := first.startNonvoter()
	testkit.Eventually(t, "the put is refused", func() error {
		if r := second.run("put", "t", "c", "d"); r.code != command.ExitUsage || !strings.Contains(r.err, "follows command:/bin/echo") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	second.ok("put", "t", "c", "d", "--force")
}
