package postfix

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/cmd/internal/kit"
)

// TestReadme_Uses takes two relays through the uses that the README shows, and checks each one with Postfix's replies to an SMTP client.
// TestReadme_Deploy in package packaging runs the README's very commands, but needs minutes to build and install the package.
func TestReadme_Uses(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	first := newAgent(t)
	mx1 := startAliasRelay(t, first)

	t.Log("Join")
	second := kit.NewAgent(t, kit.AgentConfig{Program: first.Program, Name: "n2", Dir: kit.MemoryDir(t)})
	kit.Must(t, os.WriteFile(second.Secret, []byte(mx1.read(first.Secret)), 0o600))
	second.RunAs("postfix")
	second.Args = append(second.Args, "--join", first.Gossip)
	mx2 := startAliasRelay(t, second)
	first.AwaitReady(2)
	second.AwaitReady(2)
	wantOnBoth := func(recipient, reply string) {
		t.Helper()
		kit.AwaitCaughtUp(t, first, second)
		mx1.wantRcpt("a@sender.test", recipient, reply)
		mx2.wantRcpt("a@sender.test", recipient, reply)
	}

	t.Log("Replace proxymap(8)")
	for _, r := range []*relay{mx1, mx2} {
		r.apply("", "--yes", 0)
		wantAll(t, r.files(), "postraft_proxymap", "virtual_alias_maps = proxy:raft:virtual")
	}
	wantOnBoth("info@alias.test", "250")
	wantOnBoth("sales@alias.test", "550")

	t.Log("Share aliases")
	first.Must("", "put", "--wait-all", "virtual", "sales@alias.test", "box@relay.test")
	mx2.wantRcpt("a@sender.test", "sales@alias.test", "250")

	t.Log("Save and restore a snapshot")
	snapshot := filepath.Join(t.TempDir(), "tables.snapshot")
	first.Must("", "snapshot", "save", snapshot)
	first.Must("", "delete", "virtual", "sales@alias.test")
	wantOnBoth("sales@alias.test", "550")
	first.Must("", "snapshot", "restore", snapshot, "--table", "virtual")
	wantOnBoth("sales@alias.test", "250")

	t.Log("Leave")
	mx2.apply("", "--leave --yes", 0)
	second.Must("", "leave")
	second.Exit()
	first.Must("", "delete", "virtual", "sales@alias.test")
	kit.AwaitCaughtUp(t, first)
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
