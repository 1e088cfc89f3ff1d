package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestBecomeOwner ensures that root, who recovers the data directory of another user and runs the agent there, follows no link of
// that user's to a file of root's, and leaves no file that the user could not open.
func TestBecomeOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can become somebody else")
	}
	const owner = 12345
	n := clitest.StartAgent(t)
	n.End(syscall.SIGTERM)
	data := filepath.Join(n.Dir, "data")
	walk := func(do func(path string, info fs.FileInfo) error) {
		t.Helper()
		if err := filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := entry.Info()
			return errors.Join(err, do(path, info))
		}); err != nil {
			t.Fatal(err)
		}
	}
	walk(func(path string, _ fs.FileInfo) error { return os.Lchown(path, owner, owner) })
	ofRoot := filepath.Join(t.TempDir(), "file")
	link := filepath.Join(data, "ready.tmp")
	if err := errors.Join(
		os.WriteFile(ofRoot, []byte("root's"), 0o600), os.Remove(filepath.Join(data, "ready")), os.Symlink(ofRoot, link),
	); err != nil {
		t.Fatal(err)
	}
	here := []string{"recover", "--data-dir", data, "--name", "n1", "--yes"}
	if code := clitest.StartChild(t, nil, here...).Exit(); code != cli.ExitOK {
		t.Errorf("recover ended with %d", code)
	}
	if b, err := os.ReadFile(ofRoot); string(b) != "root's" {
		t.Errorf("the file of root's holds %q, %v", b, err)
	}
	again := clitest.StartAgentIn(t, n.Dir)
	again.OK("table", "create", "t")
	again.End(syscall.SIGTERM)
	walk(func(path string, info fs.FileInfo) error {
		if uid := info.Sys().(*syscall.Stat_t).Uid; uid != owner {
			t.Errorf("%s belongs to user %d", path, uid)
		}
		return nil
	})
}

// TestAgent_DirectoryOfRoot ensures that an agent which may not write to its run directory says what to do.
func TestAgent_DirectoryOfRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can become somebody else")
	}
	const nobody = 65534
	dir := kit.ShortDir(t)
	secret, data, run := filepath.Join(dir, "secret"), filepath.Join(dir, "data"), filepath.Join(dir, "run")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Mkdir(data, 0o700), os.Chown(data, nobody, nobody),
		os.WriteFile(secret, []byte(trust.NewSecret()), 0o600), os.Chown(secret, nobody, nobody)); err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{"missing", "root's"} {
		c := clitest.StartChild(t, nil, "agent", "--name", "n1", "--data-dir", data, "--run-dir", run,
			"--secret-file", secret, "--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", "")
		want := "permission denied; run as root: install -d " + run + " && chown -R nobody: " + run + "\n"
		if code := c.Exit(); code != cli.ExitConfig || !strings.Contains(c.Out.String(), want) {
			t.Errorf("%s: exit %d, no %q in %s", what, code, want, c.Out.String())
		}
		if err := os.MkdirAll(run, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}
