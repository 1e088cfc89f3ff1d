package packaging

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// unitSetting returns the words of a setting in postraft.service.
func unitSetting(t *testing.T, name string) []string {
	t.Helper()
	unit, err := os.ReadFile("../../../ops/dist/postraft.service")
	if err != nil {
		t.Fatal(err)
	}
	_, value, _ := strings.Cut(string(unit), "\n"+name+"=")
	value, _, _ = strings.Cut(value, "\n")
	return strings.Fields(value)
}

// supervise returns a command that runs a program as the FreeBSD script does.
func supervise(t *testing.T, program ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", append([]string{"../../../ops/dist/package/supervise"}, program...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd
}

// TestUnit ensures that the agent starts before Debian's Postfix, and that commands of sources may compile while they run.
func TestUnit(t *testing.T) {
	before, deny := unitSetting(t, "Before"), unitSetting(t, "MemoryDenyWriteExecute")
	if !slices.Contains(before, "postfix@-.service") || len(deny) > 0 {
		t.Errorf("Before=%v, MemoryDenyWriteExecute=%v", before, deny)
	}
}

// TestUnit_HostName ensures that the agent shares the name of its host. ProtectHostname would keep the name that the host had when the
// agent started.
func TestUnit_HostName(t *testing.T) {
	if protect := unitSetting(t, "ProtectHostname"); len(protect) > 0 {
		t.Errorf("ProtectHostname=%v", protect)
	}
}

// TestUnit_Reload ensures that a reload sends its signal without any program besides the shell, on which alone the package can rely.
func TestUnit_Reload(t *testing.T) {
	agent := exec.Command("sleep", "3600")
	kit.Must(t, agent.Start())
	defer agent.Process.Kill()

	reload := exec.Command("/bin/sh", "-c", strings.Join(unitSetting(t, "ExecReload"), " "))
	reload.Env = []string{"PATH=/nonexistent", fmt.Sprint("MAINPID=", agent.Process.Pid)}
	if output, err := reload.CombinedOutput(); err != nil || unitSetting(t, "ExecReload")[0] != "/bin/sh" {
		t.Fatalf("%s: %v: %s", reload, err, output)
	}
	agent.Wait()
	if signal := agent.ProcessState.Sys().(syscall.WaitStatus).Signal(); signal != syscall.SIGHUP {
		t.Errorf("the agent got the signal %v", signal)
	}
}

// TestSupervised_Left ensures that a node that has left is not started again and again, and that its unit does not fail.
func TestSupervised_Left(t *testing.T) {
	t.Parallel()
	n := clitest.JoinAgent(t, clitest.StartAgent(t), "--name", "n2", "--nonvoter")
	n.OK("leave")
	n.Exit()
	if code := clitest.StartChild(t, n.Cmd.Env, n.Cmd.Args[1:]...).Exit(); code != cli.ExitConfig {
		t.Errorf("a start by hand exits %d", code)
	}
	cmd := supervise(t, slices.Concat(n.Cmd.Args, unitSetting(t, "ExecStart")[2:])...)
	systemd, err := net.ListenPacket("unixgram", n.Path("notify"))
	kit.Must(t, err)
	defer systemd.Close()
	cmd.Env = append(n.Cmd.Env, "NOTIFY_SOCKET="+n.Path("notify"))
	out, _ := cmd.CombinedOutput()
	code, final := fmt.Sprint(cmd.ProcessState.ExitCode()), unitSetting(t, "RestartPreventExitStatus")
	if !slices.Equal(final, []string{code}) || strings.Count(string(out), "--reset") != 1 {
		t.Errorf("exit %s, and systemd gives up at %v: %s", code, final, out)
	}

	// A unit of Type=notify fails unless its exit code counts as a success, and it has reported that it is ready.
	if successes := unitSetting(t, "SuccessExitStatus"); !slices.Contains(successes, code) {
		t.Errorf("exit %s, but SuccessExitStatus=%v", code, successes)
	}
	kit.Must(t, systemd.SetReadDeadline(time.Now().Add(testkit.Patience)))
	state := make([]byte, 64)
	size, _, err := systemd.ReadFrom(state)
	if err != nil || string(state[:size]) != "READY=1" {
		t.Errorf("systemd was told %q: %v", state[:size], err)
	}
}

// TestSupervised_Signals ensures that the FreeBSD script starts a failed agent again, and passes reload and stop on.
func TestSupervised_Signals(t *testing.T) {
	t.Parallel()
	cmd := supervise(t, "sh", "-c", `if mkdir "$0"; then exit 78; fi
		trap 'echo reloads' HUP; trap 'echo stops; exit 0' TERM; echo runs; while :; do sleep 0.05; done`,
		filepath.Join(t.TempDir(), "failed"))
	cmd.Stderr = io.Discard
	c := kit.StartChild(t, nil, cmd)
	testkit.Eventually(t, "it runs", func() error { return c.Said("runs") })
	c.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "it reloads", func() error { return c.Said("reloads") })
	c.Cmd.Process.Signal(syscall.SIGTERM)
	if err := c.Err(); err != nil || c.Out.String() != "runs\nreloads\nstops\n" {
		t.Errorf("%v: %q", err, c.Out.String())
	}
}
