package agent

import (
	"io"
	"path/filepath"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestLeave_UsedByPostfix ensures that a node is not removed from under Postfix unnoticed: a person is asked, and a script is warned.
func TestLeave_UsedByPostfix(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t)
	first.OK("table", "create", "virtual")
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	relay := first.StartNonvoter("--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	clitest.DialProxymap(t, socket).Lookup("raft:virtual", "info@example.com")

	user, program := terminal(t)
	if _, err := io.WriteString(user, "no\n"); err != nil {
		t.Fatal(err)
	}
	var stderr clitest.Output
	config := cli.Config{Stdin: program, Stdout: program, Stderr: &stderr, Environ: []string{"POSTRAFT_RUN_DIR=" + relay.RunDir}}
	if code := cli.Run(t.Context(), []string{"leave"}, config); code == cli.ExitOK {
		t.Fatal("the node has left although the answer was no")
	}
	clitest.Has(t, stderr.String(), "nothing was changed")

	script := relay.Run("leave")
	if script.Code != cli.ExitOK {
		t.Errorf("leave in a script: %+v", script)
	}
	clitest.Has(t, script.Err, "warning: Postfix still uses this node", "adopt --leave --apply")
}
