package sources

import (
	"database/sql"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// retryWindow is how long a test watches for attempts that must not come. A reader that repeated them as it does after other failures
// would make several in that time.
const retryWindow = 6 * time.Second

// A watchedDatabase has a source and three copies, which two agents define. All their connections pass through a cutter.
type watchedDatabase struct {
	t       *testing.T
	kind    string
	data    *hostingEditor
	server  hostingServer
	account databaseAccount
	cutter  *cutter
	dir     string
	agents  []*kit.Agent
}

func startWatchedDatabase(t *testing.T, kind, interval string) *watchedDatabase {
	d := &watchedDatabase{
		t:       t,
		kind:    kind,
		data:    newFixedHosting(),
		server:  startHostingServer(t, kind, plainLayout()),
		account: databaseAccount{name: "relays", password: "first"},
		dir:     kit.ShortDir(t),
	}
	d.server.store(d.data.hosting)
	d.server.addAccount(d.account, 50)
	d.cutter = startCutter(t, d.server.hostAndPort())
	d.writeFiles()

	args := []string{"--source-interval", interval, "--source", "aliases=" + kind + ":" + filepath.Join(d.dir, "aliases")}
	for _, name := range []string{"domains", "boxes", "twin_boxes"} {
		args = append(args, "--source", name+"=fallback:"+kind+":"+filepath.Join(d.dir, name))
	}
	d.agents = startAgentsFor(t, 2, nil, args...)
	for _, agent := range d.agents {
		awaitCurrentCopies(t, agent, 3)
	}
	return d
}

// writeFiles writes the files of all tables, with the account's present password.
func (d *watchedDatabase) writeFiles() {
	for table := range judgedQueries(d.kind) {
		d.writeFile(table, "")
	}
}

// writeFile writes the file of one table, with some more settings.
func (d *watchedDatabase) writeFile(table, settings string) {
	text := d.server.fileFor(d.account, judgedQueries(d.kind)[table])
	text = strings.Replace(text, d.server.hostAndPort(), d.cutter.address, 1) + settings
	if table == "aliases" && d.kind != "ldap" {
		text += "dump_query = SELECT address, target FROM forward\n"
	}
	writeSettled(d.t, filepath.Join(d.dir, table), text, 0o600)
}

// awaitOneConnection waits until one agent reads all tables.
func (d *watchedDatabase) awaitOneConnection() {
	d.t.Helper()
	testkit.Eventually(d.t, "the cluster has one connection", func() error {
		if open := d.cutter.openConnections(); open != 1 {
			return fmt.Errorf("it has %d", open)
		}
		return nil
	})
}

// wantNewAlias adds an alias, and waits until it has reached the agents.
func (d *watchedDatabase) wantNewAlias() {
	d.t.Helper()
	address := d.data.addAlias()
	d.server.store(d.data.hosting)
	awaitEntry(d.t, d.agents[0], "aliases", address)
}

// wantFewAttempts breaks the reader's connection, and ensures that it then makes too few new ones to get an account locked.
func (d *watchedDatabase) wantFewAttempts() {
	d.t.Helper()
	before := d.cutter.accepted.Load()
	d.cutter.cutAfter(0)
	testkit.Eventually(d.t, "the reader connects again", func() error {
		if d.cutter.accepted.Load() == before {
			return errors.New("it has not tried")
		}
		return nil
	})
	time.Sleep(retryWindow)
	attempts := d.cutter.accepted.Load() - before
	if d.kind == "pgsql" {
		attempts /= 2 // A login first asks for TLS, on a connection of its own.
	}
	if attempts >= maxFailedLogins {
		d.t.Errorf("the agents have tried to log in %d times after a refused login", attempts)
	}
}

// countFailedHandshakes makes some tables require TLS, which the server lacks. It returns how many handshakes have failed by the end of the
// retryWindow, which begins once there are as many as agents. The server does the counting, because other tables may log in meanwhile.
func (d *watchedDatabase) countFailedHandshakes(tables []string) int {
	d.t.Helper()
	admin := d.server.(hostingMariaDB).admin
	before := abortedConnects(d.t, admin)
	settings := "tls_verify_cert = yes\ntls_CAfile = " + testkit.NewCA(d.t).Issue("server", nil).CA + "\n"
	for _, table := range tables {
		d.writeFile(table, settings)
	}
	testkit.Eventually(d.t, "the new settings are tried", func() error {
		if failed := abortedConnects(d.t, admin) - before; failed < len(d.agents) {
			return fmt.Errorf("%d handshakes have failed", failed)
		}
		return nil
	})
	time.Sleep(retryWindow)
	return abortedConnects(d.t, admin) - before
}

// abortedConnects returns the number of logins that a MariaDB server has refused, or whose handshake has failed.
func abortedConnects(t *testing.T, db *sql.DB) int {
	t.Helper()
	const query = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Aborted_connects'"
	var count int
	kit.Must(t, db.QueryRow(query).Scan(&count))
	return count
}

// openConnections returns the number of clients that are connected.
func (c *cutter) openConnections() int {
	count := 0
	for client := range c.clients.Range {
		if err := client.(net.Conn).SetDeadline(time.Time{}); err == nil {
			count++
		}
	}
	return count
}

// TestDatabase_Connections ensures that a cluster keeps one connection to a database, and that it repeats a refused login only when the
// settings have changed.
func TestDatabase_Connections(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			d := startWatchedDatabase(t, kind, "1s")
			d.awaitOneConnection()
			before := d.cutter.accepted.Load()
			d.wantNewAlias()
			for _, agent := range d.agents {
				agent.Must("", "source", "sync", "boxes")
			}
			if more := d.cutter.accepted.Load() - before; more > 0 {
				t.Errorf("the syncs have made %d more connections", more)
			}

			d.account.password = "second"
			d.server.setPassword(d.account)
			d.wantFewAttempts()
			d.writeFiles()
			d.wantNewAlias()
		})
	}
}

// TestDatabase_FailedHandshakes ensures that a failed handshake is repeated only when the settings have changed. Only MySQL and MariaDB
// block a host for those. The test changes no password, because the server would also count the logins with the old one.
func TestDatabase_FailedHandshakes(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, test := range map[string]struct {
		tables []string
		limit  int
	}{
		// Each of the two agents tests an edit once for all its copies.
		"copies": {tables: []string{"domains", "boxes", "twin_boxes"}, limit: 2},

		// Each agent tries the source once. A change of the reader can interrupt one login, which then has to begin again.
		"source": {tables: []string{"aliases"}, limit: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := startWatchedDatabase(t, "mysql", "1s")
			d.awaitOneConnection()
			if failed := d.countFailedHandshakes(test.tables); failed > test.limit {
				t.Errorf("%d handshakes have failed, want at most %d", failed, test.limit)
			}
			d.writeFiles()
			d.wantNewAlias()
		})
	}
}

// TestDatabase_Failures ensures that the reader does not wait for source_interval after an outage, and that a table whose query fails
// holds up no other.
func TestDatabase_Failures(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	d := startWatchedDatabase(t, "pgsql", "1h")
	agent := d.agents[0]
	address := d.data.addAlias()
	d.server.store(d.data.hosting)
	d.server.stop()
	if out, code := agent.Command("", "source", "sync", "aliases"); code == 0 {
		t.Fatalf("a sync without the server has succeeded:\n%s", out)
	}
	d.server.Start()
	awaitEntry(t, agent, "aliases", address)
	awaitCurrentCopies(t, agent, 3)

	// In PostgreSQL, an error also ends the transaction in which the other tables are read.
	address = d.data.addAlias()
	d.server.store(d.data.hosting)
	d.server.(hostingPostgreSQL).Exec("ALTER TABLE twin RENAME base TO renamed")
	agent.Must("", "source", "sync", "aliases")
	awaitEntry(t, agent, "aliases", address)
	testkit.Eventually(t, "only the table with the failing query is stale", func() error {
		status, err := agent.Status()
		if err != nil {
			return err
		}
		if len(status.StaleTables) != 1 || status.StaleTables[0].Table != "twin_boxes" {
			return fmt.Errorf("the stale tables are %+v", status.StaleTables)
		}
		return nil
	})
}
