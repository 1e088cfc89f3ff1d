package tables

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// startAtQuestion starts a command on a terminal of its own, and waits until it shows a prompt.
func startAtQuestion(t *testing.T, prompt string, args ...string) (*kit.Child, *clitest.Terminal) {
	t.Helper()
	terminal := clitest.OpenTerminal(t)
	cmd := exec.Command(os.Args[0], args...)
	cmd.Stdin = terminal.Program
	cmd.Stdout = terminal.Program
	cmd.Stderr = terminal.Program
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	child := kit.StartChild(t, nil, cmd)
	testkit.Eventually(t, "the question", func() error {
		if shown := terminal.Shown(); !strings.Contains(shown, prompt) {
			return fmt.Errorf("%v shows %q", args, shown)
		}
		return nil
	})
	return child, terminal
}

// wantInterruptible checks that both Ctrl-C and SIGTERM end a command at its prompt, even after a "yes" without Enter.
func wantInterruptible(t *testing.T, prompt string, args ...string) {
	t.Helper()
	child, terminal := startAtQuestion(t, prompt, args...)
	kit.Must(t, terminal.Type("yes\x03"))
	if code := child.Exit(); code != cli.ExitUsage {
		t.Errorf("%v: exit %d after Ctrl-C:\n%s", args, code, terminal.Close())
	}

	child, terminal = startAtQuestion(t, prompt, args...)
	kit.Must(t, terminal.Type("yes"))
	if code, _ := child.End(syscall.SIGTERM); code != cli.ExitUsage {
		t.Errorf("%v: exit %d after SIGTERM:\n%s", args, code, terminal.Close())
	}
}

// TestQuestion_Interrupted ensures that a signal ends a command at each kind of question, and that nothing is changed.
func TestQuestion_Interrupted(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	backup := filepath.Join(t.TempDir(), "backup")
	n.Must("key old\n", "table", "import", "t", "-")
	n.OK("snapshot", "save", backup)
	n.OK("put", "t", "key", "new")
	wantInterruptible(t, "Type yes", "--run-dir", n.RunDir, "snapshot", "restore", backup)
	if got := n.OK("get", "t", "key"); got != "new\n" {
		t.Errorf("the value is %q", got)
	}

	config := filepath.Join(t.TempDir(), "postraft.cf")
	wantInterruptible(t, "Paste", "init", "--no-start", "--config", config, "--join", "-")
	if _, err := os.Stat(config); err == nil {
		t.Error("init has written a configuration")
	}
}
