package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAgent_StartsOnFullDisk ensures that an agent that is started on a full disk waits for room instead of ending.
func TestAgent_StartsOnFullDisk(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(trust.NewSecret()), 0o600); err != nil {
		t.Fatal(err)
	}
	disk := testkit.SmallDisk(t, 16<<20)
	ballast := filepath.Join(disk, "ballast")
	testkit.FillDisk(t, ballast)
	runDir := filepath.Join(dir, "run")
	agent := clitest.StartChild(t, nil,
		"agent", "--name", "n1", "--data-dir", filepath.Join(disk, "data"), "--run-dir", runDir, "--secret-file",
		filepath.Join(dir, "secret"),
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--bootstrap-expect", "1", "--http", "")
	testkit.Eventually(t, "the agent waits", func() error {
		if said := agent.Out.String(); !strings.Contains(said, "startup is paused") {
			return fmt.Errorf("it says %q", said)
		}
		return nil
	})
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	clitest.NewCLI(t, runDir).WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })
}
