package postfix

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// TestWithoutBerkeleyDB ensures that a watched table stays published when a site stops using hash: databases, both while the agent runs and
// after its next start. With Postfix 3.11 or later ("make postfix-versions"), the site redirects that type, which also concerns mirrors and
// stamps. With an older one, it changes the type of the watched table in main.cf.
func TestWithoutBerkeleyDB(t *testing.T) {
	testkit.Long(t)
	t.Parallel()

	// A hosting control panel writes the table "panel". The agent imports it, and writes two local copies of the raft table, the mirrors.
	// Beside the texthash mirror it keeps a stamp: an empty database whose replacement makes Postfix read that text again.
	r := newRelay(t,
		map[string]string{"relay_recipient_maps": "hash:$config_directory/panel"},
		map[string]string{"hash:panel": "first@relay.test OK\n"})
	r.apply("", "--yes --watch panel", 0)
	indexed := "hash:" + r.Agent.Path("indexed")
	stamp := "hash:" + r.Agent.Path("text.stamp")
	r.write(r.agentFile, fmt.Sprintf("mirror = panel=%s panel=texthash:%s\n", indexed, r.Agent.Path("text")))
	r.Agent.Signal(syscall.SIGHUP)
	r.awaitLookup(indexed, "first@relay.test", "OK")

	table := "hash:" + r.File("panel")
	version, _ := r.Command("postconf", "-dh", "mail_version")
	if postcmd.AtLeast(version, 3, 11) {
		r.edit("main.cf", `\z`, "non_bdb_migration_level = enable-redirect\nnon_bdb_migration_log_redirect = no\n"+
			"default_database_type = lmdb\ndefault_cache_db_type = lmdb\n")
	} else {
		r.edit("main.cf", "hash:", "lmdb:")
		table = "lmdb:" + r.File("panel")
	}
	r.awaitLookup(indexed, "first@relay.test", "OK")
	r.awaitLookup(stamp, "any key", "") // The stamp is empty, but Postfix must be able to open it.

	addRecipient := func(address string) {
		t.Helper()
		r.write(r.File("panel"), r.Read("panel")+address+" OK\n")
		r.shell("postmap -c " + r.Config() + " " + table)
		r.awaitLookup("lmdb:"+r.File("panel"), address, "OK")
		r.awaitLookup(indexed, address, "OK") // The mirror gets it from the raft table.
	}
	addRecipient("second@relay.test")
	r.Agent.End(syscall.SIGTERM)
	r.Agent.Start()
	addRecipient("third@relay.test")
}

// awaitLookup waits until postmap(1) opens a table without an error, and prints a value. An empty one means "not found".
func (r *relay) awaitLookup(table, key, want string) {
	r.t.Helper()
	warning := regexp.MustCompile(`(?m)^postmap: warning: .*`) // Debian warns that hash is deprecated.
	testkit.Eventually(r.t, "a lookup in "+table, func() error {
		out, _ := r.Command("postmap", "-q", key, table)
		if strings.TrimSpace(warning.ReplaceAllString(out, "")) != want {
			return fmt.Errorf("postmap prints %q, want %q", out, want)
		}
		return nil
	})
}
