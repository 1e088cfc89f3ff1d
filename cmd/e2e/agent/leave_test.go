package agent

import (
	"path/filepath"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestLeave_UsedByPostfix ensures that a node is not removed from under Postfix unnoticed: a person is asked, and a script needs --yes.
func TestLeave_UsedByPostfix(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t)
	first.OK("table", "create", "virtual")
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	relay := first.StartNonvoter("--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	clitest.DialProxymap(t, socket).Lookup("raft:virtual", "info@example.com")

	person := relay.RunOnTerminal("no", "leave")
	if person.Code == cli.ExitOK {
		t.Fatal("the node has left although the answer was no")
	}
	clitest.Has(t, person.Out, "nothing was changed")

	relay.Fails(cli.ExitUsage, []string{"Postfix still uses this node", "nothing was changed", "adopt --leave --apply", "leave --yes"}, "leave")
	clitest.DialProxymap(t, socket).Lookup("raft:virtual", "info@example.com")

	script := relay.Run("leave", "--yes")
	if script.Code != cli.ExitOK {
		t.Errorf("leave in a script: %+v", script)
	}
	clitest.Has(t, script.Err, "warning: Postfix still uses this node", "adopt --leave --apply")
}
