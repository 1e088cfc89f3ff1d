package sources

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

// TestAdopt_OnTerminal ensures that the migration of twelve tables fits on a screen, and that --verbose adds a diff.
func TestAdopt_OnTerminal(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	var files []string
	for i := range 9 {
		files = append(files, fmt.Sprintf("texthash:$config_directory/list%d", i))
	}
	site := newDatabaseSite(t, siteLayout{
		kind:      "mysql",
		transport: overTCP,
		mainCF:    "smtpd_relay_restrictions = reject_unauth_destination\nrelocated_maps = " + strings.Join(files, " "),
	})
	for i := range files {
		site.Write(fmt.Sprint("list", i), fmt.Sprintf("gone%d@example.com elsewhere\n", i))
	}
	site.start()
	terminal := clitest.NewCLI(t, site.Agent.Path("run"))

	preview := terminal.RunOnTerminal("", "adopt", "--config-dir", site.Config()).Out
	clitest.Has(t, preview, "9 to migrate, 3 in a database, 2 unchanged", "3 tables stay on the mysql database",
		"texthash:list8", "main.cf (+", "add --apply")
	verbose := terminal.RunOnTerminal("", "adopt", "--config-dir", site.Config(), "--verbose").Out
	clitest.Has(t, verbose, "a per-host cache", "+++ "+site.Path("etc/master.cf"), "\n+virtual_alias_maps = proxy:raft:aliases")
	applied := terminal.RunOnTerminal("yes", site.ApplyArgs()...).Out
	clitest.Has(t, applied, "a lookup is put before the restrictions", "Tested: ", "mail to existing recipients is accepted",
		"sample messages were accepted", "postraft status")
	if count := strings.Count(applied, "ignores accents"); count != 1 {
		t.Errorf("the collation is mentioned %d times, want once", count)
	}

	declined := terminal.RunOnTerminal("no", site.ApplyArgs("--leave")...).Out
	clitest.Has(t, applied, "Migrate this relay now?")
	clitest.Has(t, declined, "Migrate this relay back to its original tables now?")

	leavePreview := terminal.RunOnTerminal("", "adopt", "--config-dir", site.Config(), "--leave").Out
	clitest.Has(t, leavePreview, "to migrate back.", "texthash:list8", "main.cf (+", "add --apply")
	clitest.Has(t, terminal.RunOnTerminal("", "adopt", "--config-dir", site.Config(), "--leave", "--verbose").Out, "postconf ")
	left := terminal.RunOnWindow(100, "", site.ApplyArgs("--leave", "--yes")...).Out
	clitest.Has(t, left, "Postfix uses its original tables again.", "this last node")

	for _, out := range []string{preview, applied, leavePreview, left} {
		t.Log(out)
		lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(out, "\r", "")), "\n")
		if len(lines) > 40 {
			t.Errorf("the output has %d lines", len(lines))
		}
		for _, line := range lines {
			if clitest.IsTooWide(line, 100) {
				t.Errorf("this line has %d columns: %s", len(line), line)
			}
		}
	}
}

// newSiteWithCopies returns a MariaDB site with nine more tables that get fallback copies. settings are added to the file of each table.
func newSiteWithCopies(t *testing.T, settings string) *mailRelay {
	var tables []string
	for i := range 9 {
		tables = append(tables, fmt.Sprintf("mysql:$config_directory/moved%d.cf", i))
	}
	site := newDatabaseSite(t, siteLayout{
		kind:      "mysql",
		transport: overTCP,
		settings:  settings,
		mainCF:    "relocated_maps = " + strings.Join(tables, " "),
	})
	for i := range tables {
		site.writeTable(fmt.Sprint("moved", i), "query = SELECT name FROM box WHERE zone = '%u' AND name = '%d'")
	}
	return site
}

// TestAdopt_LowLimitOnTerminal ensures that the short form keeps the note about an account that allows too few connections.
func TestAdopt_LowLimitOnTerminal(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSiteWithCopies(t, "")
	site.server.Kill()
	site.server.Args = append(site.server.Args, "--max-user-connections=18")
	site.server.Start()
	site.start()
	terminal := clitest.NewCLI(t, site.Agent.Path("run"))
	applied := terminal.RunOnTerminal("yes", site.ApplyArgs()...).Out
	clitest.Has(t, applied, "Note: a database account has too low a limit", "max_user_connections is 18")
}

// TestAdopt_WrongPassword ensures that the refused logins of a preview do not grow with the number of tables.
func TestAdopt_WrongPassword(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSiteWithCopies(t, "password = wrong")
	site.start()
	db, err := sql.Open("mysql", "mail:"+clitest.ServerPassword+"@tcp("+site.server.Address+")/mail")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	before := abortedConnects(t, db)
	clitest.NewCLI(t, site.Agent.Path("run")).RunOnTerminal("", "adopt", "--config-dir", site.Config())

	// A preview has two plans, each of which tries to read the tables. One of them also tries Postfix's client.
	if got := abortedConnects(t, db) - before; got < 1 || got > 3 {
		t.Errorf("the server has refused %d logins, want 1 to 3", got)
	}
}
