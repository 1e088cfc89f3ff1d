package setup

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// startNonvoter returns the node mx2, which has joined the cluster of first.
func startNonvoter(t *testing.T, first *host) (*host, *kit.Child) {
	t.Helper()
	h := newHost(t, "mx2")
	h.flags = append(h.flags, "--nonvoter")
	h.mustInit(first.OK("invite"), "--join", "-", "--no-start")
	agent := h.startAgent()
	h.mustInit("")
	return h, agent
}

// runAgent runs an agent that is expected to exit by itself, and returns its exit code.
func (h *host) runAgent(args ...string) int {
	h.t.Helper()
	return clitest.StartChild(h.t, nil, append([]string{"agent", "--config", h.config}, args...)...).Exit()
}

// checkWhileDown returns the output of "status --check", without waiting for the agent to restart.
func (h *host) checkWhileDown() string {
	h.t.Helper()
	impatient := h.CLI
	impatient.RestartWait = 1
	result := impatient.Run("status", "--check")
	if result.Code != cli.ExitNotFound {
		h.t.Errorf("status --check: exit %d: %s", result.Code, result.Err)
	}
	return result.Out
}

// rejoinAs switches a stopped node to the cluster of first under a new name, and checks that it gets the tables.
func (h *host) rejoinAs(name string, first *host) {
	h.t.Helper()
	args := []string{"--join", "-", "--switch-cluster", "--name", name}
	h.mustInit(first.OK("invite"), append(args, "--no-start")...)
	h.startAgent()
	h.mustInit(first.OK("invite"), args...)
	h.OK("get", "--local", "virtual", "info@example.com")
	clitest.Has(h.t, first.OK("members"), name+"/")
}

// TestStatus_LastExit ensures that status gives the error of the last start, and none that is outdated or belongs to another process.
func TestStatus_LastExit(t *testing.T) {
	t.Parallel()
	h := newHost(t, "mx1")
	h.mustInit("", "--no-start")
	missing := filepath.Join(t.TempDir(), "missing-secret")
	h.runAgent("--secret-file", missing)
	clitest.Has(t, h.checkWhileDown(), missing, "postraft keygen")
	if _, err := os.Stat(h.data); err == nil {
		t.Error("the failed start has created the data directory")
	}
	h.runAgent("--run-dir", h.RunDir, "--config", missing+".cf")
	clitest.Has(t, h.checkWhileDown(), missing+".cf")

	agent := h.startAgent()
	h.runAgent("--secret-file", missing)
	agent.End(syscall.SIGKILL)
	if out := h.checkWhileDown(); strings.Contains(out, missing) {
		t.Errorf("after a successful start: %s", out)
	}
}

// TestInit_Rename ensures that status explains a node that has left, and that only such a node can rejoin under another name.
func TestInit_Rename(t *testing.T) {
	t.Parallel()
	first, _ := startFirst(t)
	first.addAlias("info@example.com")
	second, agent := startNonvoter(t, first)
	rename := func(name string) clitest.Result {
		return second.init(first.OK("invite"), "--join", "-", "--switch-cluster", "--name", name)
	}
	second.Failed(rename("relay2"), cli.ExitConfig, []string{"postraft leave", "nothing was changed"})

	second.OK("leave")
	agent.Exit()
	out := second.checkWhileDown()
	clitest.Has(t, out, "has left", "--switch-cluster")
	if strings.Contains(out, "start it with") || strings.Contains(out, "at risk") {
		t.Errorf("after the node has left: %s", out)
	}

	// A reboot empties the run directory.
	kit.Must(t, os.RemoveAll(second.RunDir))
	status := clitest.StartChild(t, []string{"POSTRAFT_CONFIG=" + second.config}, "status", "--run-dir", second.RunDir)
	status.Exit()
	kit.Must(t, status.Said("has left"))

	second.Failed(rename("mx1"), cli.ExitConfig, []string{"the name mx1 is in use"})
	second.rejoinAs("relay2", first)
}

// TestInit_RenameEdited ensures that init names the line that an edited configuration needs, and works once that is added.
func TestInit_RenameEdited(t *testing.T) {
	t.Parallel()
	first, _ := startFirst(t)
	first.addAlias("info@example.com")
	second, agent := startNonvoter(t, first)
	second.OK("leave")
	agent.Exit()
	edited := string(clitest.ReadFile(t, second.config)) + "zone = berlin\n"
	clitest.WriteFile(t, second.config, []byte(edited))

	refused := second.init(first.OK("invite"), "--join", "-", "--switch-cluster", "--name", "relay2")
	second.Failed(refused, cli.ExitConfig, []string{`"name = relay2"`})
	clitest.WriteFile(t, second.config, []byte(strings.Replace(edited, "name = mx2", "name = relay2", 1)))
	second.rejoinAs("relay2", first)
}

// TestInit_Clone ensures that a clone stops permanently, that status says why, and that its advice makes a new node. The data is
// discarded only while the original is running.
func TestInit_Clone(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	first, _ := startFirst(t)
	first.addAlias("info@example.com")
	original, agent := startNonvoter(t, first)
	invitation := first.OK("invite")
	agent.End(syscall.SIGTERM)

	clone := newHost(t, "mx2")
	clone.flags = append(clone.flags, "--nonvoter")
	clone.mustInit(invitation, "--join", "-", "--no-start")
	kit.Must(t, os.CopyFS(clone.data, os.DirFS(original.data)))
	clone.Failed(clone.init(invitation, "--join", "-", "--switch-cluster", "--name", "mx3"), cli.ExitConfig, []string{"nothing was changed"})

	original.startAgent()
	original.mustInit("")
	if code := clone.runAgent("--supervised"); code != cli.ExitNoPerm {
		t.Errorf("the clone exits %d, after which it is restarted", code)
	}
	clitest.Has(t, clone.checkWhileDown(), "same node ID", "--switch-cluster --name NAME")

	clone.Failed(clone.init(invitation, "--join", "-"), cli.ExitConfig, []string{"is a copy", "--switch-cluster"})
	clone.Failed(clone.init(invitation, "--join", "-", "--switch-cluster"), cli.ExitConfig, []string{"the name mx2 is in use"})
	clone.rejoinAs("mx3", first)
	original.OK("put", "virtual", "sales@example.com", "bob@example.org")
}
