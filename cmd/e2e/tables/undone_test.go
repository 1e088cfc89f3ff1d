package tables

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
)

// TestRestore_Source ensures that a restore is refused, as a put is, if the source of the table would undo it; that --force does
// it; and that the restore of a whole snapshot is done and says what will not stay.
func TestRestore_Source(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t, "--source", "t={command:/bin/echo a b}", "--source-interval", "1h")
	n.Finds("t", "a", "b")
	n.OK("put", "t", "c", "d", "--force")
	file := filepath.Join(t.TempDir(), "saved")
	n.OK("snapshot", "save", file)
	version := fmt.Sprint(n.Object("table", "info", "t")["version"])
	n.OK("delete", "t", "c", "--force")

	refused := []string{"table t is synchronized from command:/bin/echo, which would undo the change within 1h", "--force"}
	n.Fails(cli.ExitUsage, refused, "table", "restore", "t", "--at-version", version)
	n.Fails(cli.ExitUsage, refused, "snapshot", "restore", file, "--table", "t")
	n.Finds("t", "c", "")
	dryRun := n.Run("table", "restore", "t", "--at-version", version, "--dry-run")
	if dryRun.Code != cli.ExitOK || !strings.Contains(dryRun.Out, "1 added") || !strings.Contains(dryRun.Err, "would be refused") {
		t.Errorf("dry run: %+v", dryRun)
	}
	n.OK("table", "restore", "t", "--at-version", version, "--force")
	n.Finds("t", "c", "d")
	n.OK("delete", "t", "c", "--force")

	// The restore of a snapshot starts a sync at once, so only the history is certain to show the restored entry.
	restoredEntry := regexp.MustCompile(`(?m) put +restore .* d$`)
	awaitSyncAfter := func(restores int) {
		t.Helper()
		n.Finds("t", "c", "")
		if history := n.OK("history", "t", "c"); len(restoredEntry.FindAllString(history, -1)) != restores {
			t.Fatalf("want %d restores of the entry:\n%s", restores, history)
		}
	}
	n.Restore(file, "--table", "t", "--force")
	awaitSyncAfter(2)
	r := n.Run("snapshot", "restore", file)
	if r.Code != 0 || r.Out != "t: restored\n" || !strings.Contains(r.Err, "table t is synchronized from command:/bin/echo") {
		t.Errorf("restore of the whole snapshot: %+v", r)
	}
	awaitSyncAfter(3)
}

// TestPut_WatchFile ensures that a change of a table which a relay fills from a file needs --force, and that every relay says
// where the file is that will undo it.
func TestPut_WatchFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte("a 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	first := clitest.StartAgent(t)
	first.OK("table", "create", "other")
	second := first.StartNonvoter("--watch-file", "t="+path)
	first.Finds("t", "a", "1")
	version := fmt.Sprint(first.Object("table", "info", "t")["version"])
	for _, n := range []*clitest.Node{first, second} {
		testkit.Eventually(t, "the relay knows the file", func() error {
			if r := n.Run("put", "t", "k", "v", "--dry-run"); !strings.Contains(r.Err, "would be refused") {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
		refusal := []string{path + " on n2", "--force"}
		n.Fails(cli.ExitUsage, refusal, "put", "t", "k", "v")
		n.Fails(cli.ExitUsage, refusal, "put", "t", "a", "--member", "2")
		n.Fails(cli.ExitUsage, refusal, "delete", "t", "a")

		restore := []string{"table", "restore", "t", "--at-version", version}
		for _, args := range [][]string{{"put", "t", "k", "v", "--force"}, {"delete", "t", "k", "--force"}, restore} {
			testkit.Eventually(t, strings.Join(args, " ")+" warns", func() error {
				if args[0] == "delete" {
					n.Run("put", "t", "k", "v", "--force")
				}
				r := n.Run(args...)
				if r.Code != 0 {
					t.Fatalf("%v: %+v", args, r)
				}
				if !strings.HasPrefix(r.Err, "postraft: warning: ") || !strings.Contains(r.Err, path) || !strings.Contains(r.Err, "n2") {
					return errors.New(r.Err)
				}
				return nil
			})
		}
		n.OK("put", "other", "k", "v")
	}
}

// TestPut_SourceElsewhere ensures that a relay whose own settings name no source refuses what the sources of the leader would undo.
func TestPut_SourceElsewhere(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t, "--source", "t={command:/bin/echo a b}", "--source-interval", "1h")
	first.Finds("t", "a", "b")
	second := first.StartNonvoter()
	testkit.Eventually(t, "the put is refused", func() error {
		if r := second.Run("put", "t", "c", "d"); r.Code != cli.ExitUsage || !strings.Contains(r.Err, "is synchronized from command:/bin/echo") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	second.OK("put", "t", "c", "d", "--force")
}
