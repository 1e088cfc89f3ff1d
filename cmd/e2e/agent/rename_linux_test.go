package agent

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// unnamedMainCF lets Postfix take myhostname from the host. On a host named hub.example.com, its relayhost is a fatal error.
const unnamedMainCF = `compatibility_level = 3.6
mynetworks = 127.0.0.0/8
mydestination = $myhostname
local_recipient_maps =
local_transport = smtp:[192.0.2.9]
alias_maps =
alias_database =
relayhost = hub.example.com
`

// TestAgent_RenamedHost ensures that route and check use the new name of a host at once, and that the node keeps its name.
func TestAgent_RenamedHost(t *testing.T) {
	t.Parallel()
	kit.NeedPostfixCommands(t)
	clitest.OwnRun(t)
	kit.Must(t, unix.Unshare(unix.CLONE_NEWUTS))
	kit.Must(t, unix.Sethostname([]byte("old.example.com")))

	dir := kit.ShortDir(t)
	kit.WriteSettled(t, filepath.Join(dir, "main.cf"), unnamedMainCF)
	kit.WriteSettled(t, filepath.Join(dir, "master.cf"), sidecarMasterCF)
	clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	c := clitest.NewCLI(t, filepath.Join(dir, "run"))
	agent := clitest.StartChild(t, []string{"POSTRAFT_CONFIG=" + os.DevNull}, "agent", "--bootstrap-expect", "1",
		"--data-dir", filepath.Join(dir, "data"), "--run-dir", c.RunDir, "--secret-file", filepath.Join(dir, "secret"),
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", "", "--postfix-config", dir)
	c.WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })

	const fault = "[invalid-config]"
	clitest.Has(t, c.OK("route", "ann@old.example.com"), "Accepted")
	if out := c.Run("check").Out; strings.Contains(out, fault) {
		t.Errorf("before the rename, check reports:\n%s", out)
	}

	kit.Must(t, unix.Sethostname([]byte("new.example.com")))
	clitest.Has(t, c.OK("route", "ann@new.example.com"), "Accepted")

	kit.Must(t, unix.Sethostname([]byte("hub.example.com")))
	clitest.Has(t, c.Run("check").Out, fault, "relayhost")

	kit.Must(t, unix.Sethostname([]byte("new.example.com")))
	if out := c.Run("check").Out; strings.Contains(out, fault) {
		t.Errorf("after the name was corrected, check reports:\n%s", out)
	}

	// A reload derives the default of the setting "name" again.
	agent.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the agent has reloaded", func() error { return agent.Said("configuration reloaded") })
	if agent.Said("require a restart") == nil {
		t.Error("the agent asks for a restart")
	}
	clitest.Has(t, c.OK("members"), "\nold ")
}
