package sources

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// startRelayWith returns a running Postfix for an agent, whose SQL files are in dir.
func startRelayWith(t *testing.T, agent *kit.Agent, dir string) *mailRelay {
	r := newMailRelay(t)
	kit.WriteSettled(t, r.File("main.cf"), r.BaseSettings()+`compatibility_level = 3.6
myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
inet_protocols = ipv4
smtpd_peername_lookup = no
relay_transport = discard
relay_domains = example.com
relay_recipient_maps = proxy:mysql:`+dir+`/boxes.cf
virtual_alias_maps = proxy:mysql:`+dir+`/alias.cf
`)
	r.Write("master.cf", masterCFWith(r.SMTP+" inet n - n - - smtpd", "discard unix - - n - - discard", "anvil unix - - n - 1 anvil"))
	r.Start()
	kit.WriteSettled(t, agent.Path("postraft.cf"), "")
	agent.Args = append(agent.Args, "--config", agent.Path("postraft.cf"))
	r.Attach(agent)
	agent.Start()
	return r
}

// TestAdopt_PrivateDirectory ensures that a first and a further relay survive an outage, although only Postfix may enter the directory
// with their SQL files. The table alias gets a source, and boxes a fallback copy.
func TestAdopt_PrivateDirectory(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	server := sqlkit.StartMariaDB(t)
	server.Exec("CREATE TABLE box (address VARCHAR(99))", "INSERT INTO box VALUES ('ann@example.com')",
		"CREATE TABLE alias (address VARCHAR(99), goto VARCHAR(99))", "INSERT INTO alias VALUES ('info@example.com', 'ann@example.com')")
	dir := kit.ShortDir(t)
	login := loginOf(server, "mail")
	kit.WriteSettled(t, dir+"/alias.cf", login+"query = SELECT goto FROM alias WHERE address = '%s'\n")
	kit.WriteSettled(t, dir+"/boxes.cf", login+"query = SELECT 1 FROM box WHERE address = '%s' LIMIT 1\n")
	kit.Must(t, errors.Join(os.Chown(dir, 0, kit.LookupAccount(t, "postfix").GID), os.Chmod(dir, 0o750)))

	// Each agent has its own user, so that neither profits from the migration of the other.
	agents := kit.NewCluster(t, kit.ClusterConfig{Size: 2, Program: kit.Program(t, "postraft")})
	agents[0].RunAs("daemon")
	agents[1].RunAs("nobody")
	relays := []*mailRelay{startRelayWith(t, agents[0], dir), startRelayWith(t, agents[1], dir)}
	for _, r := range relays {
		duplicates, _ := filepath.Glob(dir + "/*.postraft*")
		for _, path := range duplicates {
			kit.Must(t, os.Remove(path))
		}
		r.Agent.AwaitReady(2)
		r.Adopt()
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the directory is now %v, %v", info, err)
	}

	// A further relay may have been migrated without access.
	further := relays[1]
	savedSettings := further.Agent.Path("data/dbsettings.json")
	testkit.Eventually(t, "the saved settings", func() error { // The agent writes them up to a second after the migration.
		_, err := os.Stat(savedSettings)
		return err
	})
	further.Agent.End(syscall.SIGTERM)
	kit.Must(t, errors.Join(os.Remove(savedSettings), os.Chmod(dir, 0o700)))
	further.Agent.Start()
	testkit.Eventually(t, "the warning", func() error {
		out, _ := further.Agent.Command("", "status", "--check")
		if !strings.Contains(out, "mail may be at risk") || !strings.Contains(out, "adopt --apply --repair") {
			return errors.New(out)
		}
		return nil
	})
	kit.Must(t, os.Chown(dir, kit.LookupAccount(t, "postfix").UID, 0))
	further.Agent.AwaitReady(2)
	further.Adopt("--repair")

	server.Kill()
	for _, r := range relays {
		testkit.Eventually(t, "the outage on "+r.Agent.Name, func() error {
			return errors.Join(r.send("ann@example.com", "250"), r.send("info@example.com", "250"), r.send("nobody@example.com", "451"))
		})
	}
}
