package sources

// This file records a relay for TestRecordedSite. Only "make testdata" runs it. The relay has each kind of data that an agent stores
// about a database:
//
//   - The MySQL table of aliases has been migrated to a raft table.
//   - The tables of domains and mailboxes each have a fallback copy, which stores the server's answers for an outage.
//   - The query for mailboxes has been edited since the migration. The agent keeps the query in effect in dbsettings.json.
//   - A domain has just been deleted, so its mail is deferred during an outage.
//
// It also has a watched file, which is a local table that the agent imports whenever it changes.

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/fsm/standby"
)

const (
	// The tables reach their server through a link to its socket, whose own path is temporary.
	recordedSocket = siteRoot + "/mysql.sock"
	recordedLogin  = "hosts = unix:" + recordedSocket + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = mail\n"

	recordedBoxQuery = "query = SELECT name FROM box WHERE name = '%u' AND zone = '%d'"
	recordedLists    = "staff@example.com bob@example.com\n"

	recordedMainCF = `relay_domains = proxy:mysql:$config_directory/domains.cf
relay_recipient_maps = proxy:mysql:$config_directory/boxes.cf
virtual_alias_maps = hash:$config_directory/lists proxy:mysql:$config_directory/aliases.cf
`
)

// recordSite migrates and uses a relay, and saves its files in a directory.
func recordSite(t *testing.T, to string) {
	r := newRelayInSiteRoot(t)
	r.startRecordedDatabase()
	r.migrateRecordedTables()
	r.editRecordedQuery()
	r.deleteRecordedDomain()
	r.Kill()
	r.Agent.End(syscall.SIGTERM)
	saveSiteFiles(t, to)
}

func (r *mailRelay) startRecordedDatabase() {
	r.useSQL(sqlkit.StartMariaDB(r.t))
	kit.Must(r.t, os.Symlink(filepath.Join(r.server.Dir, "sock"), recordedSocket))
	r.sql.Exec(
		"CREATE TABLE zone (name varchar(99))",
		"INSERT INTO zone VALUES ('example.com'), ('example.net'), ('example.org'), ('deleted.example')",
		"CREATE TABLE box (name varchar(99), zone varchar(99), active int)",
		"INSERT INTO box VALUES ('ann', 'example.com', 1), ('bob', 'example.com', 1), ('cy', 'example.com', 0)",
		"CREATE TABLE alias (address varchar(99), target varchar(99))",
		"INSERT INTO alias VALUES ('info@example.com', 'ann@example.com')",
	)
}

func (r *mailRelay) migrateRecordedTables() {
	r.Write("main.cf", r.BaseSettings()+hostingMainCF+recordedMainCF)
	r.Write("master.cf", hostingMasterCF(r.SMTP))
	r.Write("domains.cf", recordedLogin+"query = SELECT name FROM zone WHERE name = '%s'\n")
	r.Write("aliases.cf", recordedLogin+"query = SELECT target FROM alias WHERE address = '%s'\n")
	r.Write("boxes.cf", recordedLogin+recordedBoxQuery+" AND active = 1\n")
	r.Write("lists", recordedLists)
	r.compileLists()
	r.ReplacePostlogd()
	r.Start()

	kit.WriteSettled(r.t, r.Agent.Path("postraft.cf"), "")
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Adopt("--watch", "hash:"+r.File("lists"))
	awaitCurrentCopies(r.t, r.Agent, 2)
}

// editRecordedQuery makes Postfix accept inactive mailboxes too, and waits until the fallback copy has been filled for that query.
func (r *mailRelay) editRecordedQuery() {
	r.Write("boxes.cf", recordedLogin+recordedBoxQuery+"\n")
	r.Restart()
	r.wantOutcome(kit.Delivered, "cy@example.com")
	testkit.Eventually(r.t, "the agent uses the new query", func() error { return r.Agent.Said("new settings have passed their test") })
	syncOnAllReaders(r.t, r.Agent)
	awaitCurrentCopies(r.t, r.Agent, 2)
}

// deleteRecordedDomain deletes a domain from the database, and waits until the agent has saved that deletion in its standby copy.
func (r *mailRelay) deleteRecordedDomain() {
	r.awaitDomainNoticed("dora@deleted.example")
	r.sql.Exec("DELETE FROM zone WHERE name = 'deleted.example'")
	syncOnAllReaders(r.t, r.Agent)
	testkit.Eventually(r.t, "the deletion is saved", func() error {
		saved, err := standby.Load(r.Agent.Path("data"))
		if err != nil {
			return err
		}
		if len(saved.DeletedDomains) == 0 {
			return errors.New("the standby copy does not list it")
		}
		return nil
	})
}

// saveSiteFiles copies the configuration of Postfix, and the configuration and the data of the agent, from siteRoot to a directory.
func saveSiteFiles(t *testing.T, to string) {
	kit.Must(t, os.RemoveAll(to))
	for _, unwanted := range []string{"agent/run", "agent/secret", "postfix/etc/lists.db"} {
		kit.Must(t, os.RemoveAll(filepath.Join(siteRoot, unwanted)))
	}
	for _, dir := range []string{"agent", "postfix/etc"} {
		kit.Must(t, os.CopyFS(filepath.Join(to, dir), os.DirFS(filepath.Join(siteRoot, dir))))
	}
	clitest.TrimLog(t, filepath.Join(to, "agent", "data"))
}
