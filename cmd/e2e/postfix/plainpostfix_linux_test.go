package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestBackup_ReturnToPlainPostfix ensures that init, a restore and "adopt --leave" return a host to plain Postfix if it has only a backup
// and /etc/postfix. The site has local aliases, header checks, and a file that a list manager writes and the agent watches.
func TestBackup_ReturnToPlainPostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{
		"virtual_alias_maps":   "lmdb:$config_directory/virtual",
		"header_checks":        "regexp:$config_directory/headers",
		"local_recipient_maps": "proxy:unix:passwd.byname $alias_maps",
		"local_transport":      "local",
	}, map[string]string{
		"lmdb:virtual":   "info@alias.test box@relay.test\n",
		"regexp:headers": "/^Subject: spam/ REJECT\n",
	})
	aliases, lists, backup := r.Path("aliases"), r.Path("lists"), r.Path("backup")
	r.settings["alias_maps"] = "lmdb:" + aliases
	r.settings["relay_recipient_maps"] = "lmdb:" + lists
	r.configure()
	r.write(aliases, "ops: box@relay.test\n")
	r.write(lists, "box@relay.test x\nlist@relay.test x\n")
	postmapLists := "postmap -c " + r.Config() + " lmdb:" + lists
	r.shell("postalias -c "+r.Config()+" lmdb:"+aliases, postmapLists)
	original := r.Read("main.cf") + r.Read("master.cf")

	// Migrate, make changes that only the backup will have, and lose everything outside the configuration directory of Postfix.
	r.apply("", "--yes --watch lists", 0)
	wantAll(t, r.Read("main.cf"), "-mirrors/headers")
	r.Agent.Must("", "put", "aliases", "new", "box@relay.test")
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")
	r.Agent.Must("/^Subject: (spam|lottery)/ REJECT\n", "table", "import", "--force", "headers", "-")
	r.Agent.Must("", "snapshot", "save", backup)
	r.Agent.Kill()
	removeMatches(t, r.Agent.Path("*"), r.agentFile, r.adoptFile(), aliases+"*", lists+"*")

	// Take the steps of the manual.
	r.write(lists, r.Agent.Must("", "snapshot", "export", backup, "lists"))
	r.shell(postmapLists)
	r.initAgent()
	r.Agent.Must("", "snapshot", "restore", backup)
	r.apply("", "--yes --leave", 0)
	r.Agent.End(syscall.SIGTERM)

	// Postfix must work as before, with those changes, and without an agent.
	if got := r.Read("main.cf") + r.Read("master.cf"); got != original {
		t.Errorf("the configuration is\n%s\nbut it was\n%s", got, original)
	}
	r.Start()
	for i, recipient := range []string{"ops@local.test", "new@local.test", "info@alias.test", "new@alias.test", "list@relay.test"} {
		subject := fmt.Sprint("message", i)
		if reply, err := r.Send(recipient, subject); err != nil || !strings.HasPrefix(reply, "250") {
			t.Fatalf("mail to %s: %q, %v", recipient, reply, err)
		}
		testkit.Eventually(t, "mail to "+recipient, func() error {
			_, err := r.sink.Received(subject)
			return err
		})
	}
	r.wantRcpt("a@sender.test", "unknown@relay.test", "550")
	if reply, err := r.Send("box@relay.test", "lottery"); !strings.HasPrefix(reply, "550") {
		t.Errorf("a message that the newest header check rejects: %q, %v", reply, err)
	}
}

// initAgent sets up a new cluster of one node, and starts its agent as the service would.
func (r *relay) initAgent() {
	config := r.Agent.Path("etc/postraft.cf")
	r.Agent.Must("", "init", "--no-start", "--config", config, "--name", "new", "--data-dir", r.Agent.Path("data"),
		"--bind", testkit.FreePort(r.t), "--gossip", testkit.FreePort(r.t), "--http", "")
	r.shell("chown -R postfix " + r.Agent.Dir) // The agent runs as that user, because this host has no account for the service.
	r.Agent.Args = []string{"agent", "--config", config, "--postfix-config", r.Config()}
	r.Agent.Start()
	r.Agent.AwaitReady(1)
}

func removeMatches(t *testing.T, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		kit.Must(t, err)
		for _, path := range paths {
			kit.Must(t, os.RemoveAll(path))
		}
	}
}
