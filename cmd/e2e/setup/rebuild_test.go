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

// startAlone returns a node that has formed a cluster of its own.
func startAlone(t *testing.T, name string) (*host, *kit.Child) {
	t.Helper()
	h := newHost(t, name)
	h.mustInit("", "--no-start")
	agent := h.startAgent()
	h.mustInit("")
	return h, agent
}

func (h *host) addAlias(address string) {
	h.t.Helper()
	h.OK("table", "create", "virtual")
	h.OK("put", "virtual", address, "alice@example.org")
}

// switchCluster follows an invitation with --switch-cluster, and restarts the agent as the service would.
func (h *host) switchCluster(agent *kit.Child, invitation string) {
	h.t.Helper()
	h.mustInit(invitation, "--join", "-", "--switch-cluster", "--no-start")
	agent.End(syscall.SIGTERM)
	h.startAgent()
	h.mustInit(invitation, "--join", "-")
}

// TestInit_RebuiltFirstHost ensures that the survivor of two nodes keeps its tables when the reinstalled first host invites it, and
// that following the advice restores the cluster.
func TestInit_RebuiltFirstHost(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	first, firstAgent := startFirst(t)
	first.addAlias("info@example.com")
	survivor := newHost(t, "mx2")
	survivor.mustInit(first.OK("invite"), "--join", "-", "--no-start")
	survivorAgent := survivor.startAgent()
	survivor.mustInit("")
	firstAgent.End(syscall.SIGKILL)
	survivor.WaitFor("quorum is lost", func(status map[string]any) bool { return status["leader"] == "" })

	rebuilt, rebuiltAgent := startFirst(t)
	advice := []string{"has 1 table with 1 entry", "that of mx1 has no tables", "restore the quorum", "ssh mx1 postraft init --join -"}
	survivor.Failed(survivor.init(rebuilt.OK("invite"), "--join", "-"), cli.ExitConfig, advice)
	survivor.Failed(survivor.init(rebuilt.OK("invite"), "--join", "-", "--switch-cluster"), cli.ExitConfig, advice)

	tooEarly := survivor.Run("invite", "--timeout", "2s")
	clitest.Has(t, tooEarly.Err, "no leader")
	rebuilt.Failed(rebuilt.init(tooEarly.Out, "--join", "-", "--switch-cluster"), cli.ExitTempFail, []string{"nothing was changed"})

	clitest.Has(t, survivor.OK("status"), "postraft recover --yes")
	survivorAgent.End(syscall.SIGTERM)
	survivor.Failed(survivor.init(rebuilt.OK("invite"), "--join", "-", "--switch-cluster"), cli.ExitConfig, []string{"start the agent"})
	survivor.OK("recover", "--yes", "--data-dir", survivor.data)
	survivor.startAgent()

	invitation := survivor.OK("invite")
	rebuilt.Failed(rebuilt.init(invitation, "--join", "-"), cli.ExitConfig, []string{"no entries to lose", "--switch-cluster"})
	rebuilt.switchCluster(rebuiltAgent, invitation)
	rebuilt.OK("get", "--local", "virtual", "info@example.com")
	if again := rebuilt.mustInit(invitation, "--join", "-", "--switch-cluster", "--json"); !strings.Contains(again.Out, `"changed": false`) {
		t.Errorf("a repeated switch: %s", again.Out)
	}
}

// TestInit_SwitchKeepsTables ensures that a switch between two clusters with entries leaves a snapshot file and the previous secret.
func TestInit_SwitchKeepsTables(t *testing.T) {
	t.Parallel()
	kept, _ := startFirst(t)
	kept.addAlias("info@example.com")
	moved, agent := startAlone(t, "mx2")
	moved.addAlias("sales@example.com")
	secret := moved.read(moved.secret)

	invitation := kept.OK("invite")
	moved.Failed(moved.init(invitation, "--join", "-"), cli.ExitConfig, []string{"if mx1 was reinstalled"})
	moved.switchCluster(agent, invitation)
	moved.OK("get", "--local", "virtual", "info@example.com")

	if got := moved.read(onlyFile(t, moved.secret+".*")); got != secret {
		t.Error("the previous secret is lost")
	}
	snapshot := onlyFile(t, filepath.Join(filepath.Dir(moved.config), "*.snapshot"))
	if info, err := os.Stat(snapshot); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the snapshot file is not private: %v, %v", info, err)
	}
	moved.Restore(snapshot)
	moved.OK("get", "virtual", "sales@example.com")
}

func onlyFile(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) != 1 {
		t.Fatalf("%s: %v, %v; want one file", pattern, files, err)
	}
	return files[0]
}
