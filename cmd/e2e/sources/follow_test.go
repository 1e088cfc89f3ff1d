package sources

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/source"
)

// activeAliases is the condition that the query for aliases has until a test edits it.
const activeAliases = "state = 1"

// startEditedRelay starts and migrates a relay whose agent may not read Postfix's SQL files. The table alias has a source, and boxes a
// fallback copy.
func startEditedRelay(t *testing.T) *mailRelay {
	r := newMailRelay(t)
	r.useSQL(sqlkit.StartMariaDB(t))
	r.sql.Exec("CREATE TABLE box (address VARCHAR(99))", "INSERT INTO box VALUES ('ann@example.com')",
		"CREATE TABLE alias (address VARCHAR(99), goto VARCHAR(99), state INT)",
		"INSERT INTO alias VALUES ('info@example.com', 'ann@example.com', 1), ('paused@example.com', 'ann@example.com', 2)")
	r.deploy(r.server.Address, clitest.ServerPassword, activeAliases)
	kit.WriteSettled(t, r.File("main.cf"), r.BaseSettings()+`compatibility_level = 3.6
myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
inet_protocols = ipv4
smtpd_peername_lookup = no
relay_transport = discard
relay_domains = example.com
relay_recipient_maps = proxy:mysql:$config_directory/boxes.cf
virtual_alias_maps = mysql:$config_directory/alias.cf
`)
	r.Write("master.cf", masterCFWith(
		r.SMTP+" inet n - n - - smtpd",
		"discard unix - - n - - discard",
		"anvil unix - - n - 1 anvil",
	))
	r.Start()

	r.startAgentAs("daemon")
	r.Adopt("--only", "mysql:"+r.File("alias.cf"))
	r.Adopt()
	return r
}

// deploy replaces both files, as a panel does. Only root can read that of the source, and also Postfix that of the proxied table.
func (r *mailRelay) deploy(hosts, password, aliasCondition string) {
	login := fmt.Sprintf("hosts = %s\nuser = mail\npassword = %s\ndbname = mail\n", hosts, password)
	replace := func(name, query string, group int) {
		next := r.File(name + ".new")
		kit.Must(r.t, os.WriteFile(next, []byte(login+"query = "+query+"\n"), 0o640))
		kit.Must(r.t, os.Chown(next, 0, group))
		kit.Must(r.t, os.Rename(next, r.File(name)))
	}
	replace("alias.cf", "SELECT goto FROM alias WHERE address = '%s' AND "+aliasCondition, 0)
	replace("boxes.cf", "SELECT 1 FROM box WHERE address = '%s' LIMIT 1", kit.LookupAccount(r.t, "postfix").GID)
}

// changePassword sets a new password on the server, and ends the connections that have used the previous one.
func (r *mailRelay) changePassword(password string) {
	r.sql.Exec("SET PASSWORD = PASSWORD('"+password+"')", `BEGIN NOT ATOMIC
		DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END;
		FOR other IN (SELECT id FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND user = 'mail') DO
			EXECUTE IMMEDIATE CONCAT('KILL ', other.id);
		END FOR;
	END`)
}

// awaitEditWarnings waits until the status has so many warnings about edits, each of them with the given words.
func (r *mailRelay) awaitEditWarnings(want int, words ...string) {
	r.t.Helper()
	r.Agent.AwaitStatus("the warnings about edits", func(status api.Status) error {
		warnings := slices.DeleteFunc(status.Warnings, func(text string) bool { return !strings.Contains(text, "the previous settings") })
		isMissing := func(word string) bool { return !strings.Contains(strings.Join(warnings, "\n"), word) }
		if len(warnings) != want || slices.ContainsFunc(words, isMissing) {
			return fmt.Errorf("got %q", warnings)
		}
		return nil
	})
}

// awaitAlias waits until the raft table has an alias. It sends no mail, so Postfix stays idle.
func (r *mailRelay) awaitAlias(address string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the source has "+address, func() error {
		if out, code := r.Agent.Command("", "get", "alias", address); code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// awaitCopy waits until the fallback copy can be synchronized.
func (r *mailRelay) awaitCopy() {
	r.t.Helper()
	status, err := r.Agent.Status()
	kit.Must(r.t, err)
	testkit.Eventually(r.t, "the copy is synchronized", func() error {
		if out, code := r.Agent.Command("", "source", "sync", status.Fallbacks[0].Copy); code != 0 {
			return errors.New(out)
		}
		return nil
	})
}

// TestFollow_NewPasswordAndQuery ensures that edits take effect without a command, on an idle relay, even if the duplicates are lost.
func TestFollow_NewPasswordAndQuery(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startEditedRelay(t)

	// The operator edits the files first, and changes the password on the server afterwards.
	r.deploy(r.server.Address, "second", activeAliases)
	r.Reload()
	r.awaitEditWarnings(1, "alias.cf", "boxes.cf", "Access denied")
	r.sql.Exec("INSERT INTO alias VALUES ('before@example.com', 'ann@example.com', 1)")
	r.awaitAlias("before@example.com")
	r.changePassword("second")
	r.sql.Exec("INSERT INTO alias VALUES ('after@example.com', 'ann@example.com', 1)")
	r.awaitAlias("after@example.com")
	r.awaitCopy()
	r.awaitEditWarnings(0)

	// A panel writes its directory again while the agent is down, and does not reload Postfix.
	r.Agent.End(syscall.SIGTERM)
	duplicates := []string{r.File("alias.cf") + source.CopySuffix, r.File("boxes.cf") + source.FallbackSuffix}
	for _, path := range duplicates {
		kit.Must(t, os.Remove(path))
	}
	r.changePassword("third")
	r.deploy(r.server.Address, "third", "state <> 0")
	r.Agent.Start()
	r.awaitAlias("paused@example.com")
	r.awaitCopy()

	r.Adopt("--repair")
	for _, path := range duplicates {
		if text, err := os.ReadFile(path); err != nil || !strings.Contains(string(text), "password = third") {
			t.Errorf("the repair has not restored %s: %v", path, err)
		}
	}

	// The way back does not need the duplicates either.
	for _, path := range duplicates {
		kit.Must(t, os.Remove(path))
	}
	r.Adopt("--leave")
	if text, _ := os.ReadFile(r.Agent.Path("postraft-adopt.cf")); strings.Contains(string(text), "mysql:") {
		t.Errorf("the agent still has sources:\n%s", text)
	}
}

// TestFollow_BadEditInOutage ensures that neither the agent nor a repair gives up a working copy for settings that do not work.
func TestFollow_BadEditInOutage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startEditedRelay(t)
	r.server.Kill()
	hosts := testkit.FreePort(t)
	r.deploy(hosts, clitest.ServerPassword, activeAliases)
	r.Reload()
	r.awaitEditWarnings(1, "boxes.cf", hosts, "adopt --apply --repair")
	kit.Must(t, r.send("ann@example.com", "250"))

	out, code := r.TryAdopt("--repair")
	if code == 0 || !strings.Contains(out, "boxes.cf was not taken over") {
		t.Errorf("the repair exits %d:\n%s", code, out)
	}
	kit.Must(t, errors.Join(r.send("ann@example.com", "250"), r.send("info@example.com", "250")))
}
