package postfix

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestReadme_Uses takes two relays through the uses that the README shows, and checks each one with Postfix's replies to an SMTP client.
// TestReadme_Deploy in package packaging runs the README's very commands, but needs minutes to build and install the package.
func TestReadme_Uses(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	agent1 := newAgent(t)
	mx1 := startAliasRelay(t, agent1)

	t.Log("Join")
	agent2 := kit.NewAgent(t, kit.AgentConfig{Program: agent1.Program, Name: "n2", Dir: kit.MemoryDir(t)})
	kit.Must(t, os.WriteFile(agent2.Secret, []byte(mx1.read(agent1.Secret)), 0o600))
	agent2.RunAs("postfix")
	agent2.Args = append(agent2.Args, "--join", agent1.Gossip)
	mx2 := startAliasRelay(t, agent2)
	agent1.AwaitReady(2)
	agent2.AwaitReady(2)
	wantOnBoth := func(recipient, reply string) {
		t.Helper()
		kit.AwaitCaughtUp(t, agent1, agent2)
		mx1.wantRcpt("a@sender.test", recipient, reply)
		mx2.wantRcpt("a@sender.test", recipient, reply)
	}

	t.Log("Replace proxymap(8)")
	for _, r := range []*relay{mx1, mx2} {
		r.apply("", "--yes", cli.ExitOK)
		wantAll(t, r.files(), "postraft_proxymap", "virtual_alias_maps = proxy:raft:virtual")
	}
	wantOnBoth("info@alias.test", "250")
	wantOnBoth("sales@alias.test", "550")

	t.Log("Share aliases")
	agent1.Must("", "put", "--wait-all", "virtual", "sales@alias.test", "box@relay.test")
	mx2.wantRcpt("a@sender.test", "sales@alias.test", "250")

	t.Log("Save and restore a snapshot")
	snapshot := filepath.Join(t.TempDir(), "tables.snapshot")
	agent1.Must("", "snapshot", "save", snapshot)
	agent1.Must("", "delete", "virtual", "sales@alias.test")
	wantOnBoth("sales@alias.test", "550")
	agent1.Must("", "snapshot", "restore", snapshot, "--table", "virtual")
	wantOnBoth("sales@alias.test", "250")

	t.Log("Let Postfix write")
	mx1.Command("postconf", "-e", "proxy_write_maps = proxy:raft:virtual")
	mx1.Reload()
	if out, status := mx1.Command("postmap", "-d", "info@alias.test", "proxy:raft:virtual"); status != 0 {
		t.Fatalf("postmap -d: exit status %d: %s", status, out)
	}
	wantOnBoth("info@alias.test", "550")

	t.Log("Leave")
	mx2.apply("", "--leave --yes", cli.ExitOK)
	agent2.Must("", "leave")
	agent2.Exit()

	// mx2 has written the alias back to its own file, so a deletion in the cluster no longer affects it.
	agent1.Must("", "delete", "virtual", "sales@alias.test")
	kit.AwaitCaughtUp(t, agent1)
	mx1.wantRcpt("a@sender.test", "sales@alias.test", "550")
	mx2.wantRcpt("a@sender.test", "sales@alias.test", "250")
}

// startAliasRelay starts an agent, and beside it a plain Postfix with a file of aliases.
func startAliasRelay(t *testing.T, agent *kit.Agent) *relay {
	t.Helper()
	settings := map[string]string{"virtual_alias_maps": "lmdb:$config_directory/virtual"}
	files := map[string]string{"lmdb:virtual": "info@alias.test box@relay.test\n"}
	r := newRelayBeside(t, agent, settings, files)
	r.start()
	return r
}
