package cluster

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// TestReset_OneOfTwo ensures that the reset of one of two voters is announced before it costs the quorum, and that both
// advised ways end with a whole cluster.
func TestReset_OneOfTwo(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := clitest.StartRelays(t, 2)
	survivor, other := relays[0], relays[1]
	survivor.RunIn("k 1\n", "table", "import", "t", "-")
	usualArgs := other.Args
	startWithReset := func() {
		other.Args = append(slices.Clone(usualArgs), "--reset")
		other.Start()
		other.Args = usualArgs
	}
	wantWhole := func(value string) {
		other.AwaitReady(2)
		survivor.OK("put", "t", "k", value)
		other.Finds("t", "k", value)
	}
	resetOnTerminal := []string{"agent", "--reset", "--name", other.Name, "--data-dir", other.Path("data"), "--run-dir", kit.ShortDir(t),
		"--secret-file", other.Path("secret")}

	if r := other.RunOnTerminal("yes", resetOnTerminal...); r.Code != cli.ExitConfig || !strings.Contains(r.Out, "stop the agent first") {
		t.Errorf("while the agent runs: %+v", r)
	}
	other.End(syscall.SIGTERM)
	r := other.RunOnTerminal("no", resetOnTerminal...)
	if r.Code != cli.ExitUsage {
		t.Errorf("a person who says no: %+v", r)
	}
	clitest.Has(t, r.Out, "one of two voters", "postraft leave", "run on "+survivor.Name, "postraft recover")

	// The first way is to leave before the reset.
	other.Start()
	wantWhole("2")
	other.Run("leave")
	other.Exit()
	startWithReset()
	wantWhole("3")
	if other.Said("without a quorum") == nil {
		t.Error("the reset of a node that has left causes a warning")
	}

	// The second way is to recover the survivor.
	other.End(syscall.SIGTERM)
	survivor.WaitFor("the survivor has no leader", func(status map[string]any) bool { return status["leader"] == "" })
	startWithReset()
	other.AwaitStatus("the node names the missing step", func(status api.Status) error {
		if warnings := strings.Join(status.Warnings, "\n"); !strings.Contains(warnings, "postraft recover") {
			return fmt.Errorf("its warnings are %q", warnings)
		}
		return nil
	})
	testkit.Eventually(t, "the log has the warning", func() error { return other.Said("without a quorum") })
	survivor.End(syscall.SIGTERM)
	survivor.OK("recover", "--yes", "--data-dir", survivor.Path("data"))
	survivor.Start()
	wantWhole("4")
}
