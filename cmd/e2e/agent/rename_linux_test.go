package agent

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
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

// TestAgent_RenamedHost ensures that route and check use the new name of a host at once, and that the node keeps its name in the cluster.
func TestAgent_RenamedHost(t *testing.T) {
	t.Parallel()
	kit.NeedPostfixCommands(t)
	// The test gets its own /run and its own host name. OwnRun ties it to the thread that has these namespaces.
	clitest.OwnRun(t)
	kit.Must(t, unix.Unshare(unix.CLONE_NEWUTS))
	setHostName := func(name string) { kit.Must(t, unix.Sethostname([]byte(name))) }

	setHostName("old.example.com")
	dir := kit.ShortDir(t)
	kit.WriteSettled(t, filepath.Join(dir, "main.cf"), unnamedMainCF) // The files are backdated, or Postfix would wait for them.
	kit.WriteSettled(t, filepath.Join(dir, "master.cf"), sidecarMasterCF)
	clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	postraft := clitest.NewCLI(t, filepath.Join(dir, "run"))
	agent := clitest.StartChild(t, nil, "agent", "--bootstrap-expect", "1",
		"--data-dir", filepath.Join(dir, "data"), "--run-dir", postraft.RunDir, "--secret-file", filepath.Join(dir, "secret"),
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", "", "--postfix-config", dir)
	postraft.WaitFor("the agent is ready", func(status map[string]any) bool { return status["ready"] == true })

	const invalidConfig = "[invalid-config]"
	wantValidConfig := func(when string) {
		t.Helper()
		if out := postraft.Run("check").Out; strings.Contains(out, invalidConfig) {
			t.Errorf("%s, check reports:\n%s", when, out)
		}
	}
	clitest.Has(t, postraft.OK("route", "ann@old.example.com"), "Accepted")
	wantValidConfig("before the rename")

	// The host name is in mydestination, so route accepts mail for the new name.
	setHostName("new.example.com")
	clitest.Has(t, postraft.OK("route", "ann@new.example.com"), "Accepted")

	// check reports that the host has become its own relayhost, but only until the name is corrected.
	setHostName("hub.example.com")
	clitest.Has(t, postraft.Run("check").Out, invalidConfig, "relayhost")
	setHostName("new.example.com")
	wantValidConfig("after the name was corrected")

	// The name of a node defaults to the host name. A reload must not mistake the new default for a changed setting.
	agent.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the agent has reloaded", func() error { return agent.Said("configuration reloaded") })
	if strings.Contains(agent.Out.String(), "require a restart") {
		t.Error("the agent asks for a restart")
	}
	clitest.Has(t, postraft.OK("members"), "\nold ")
}
