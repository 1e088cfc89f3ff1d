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
	"postraft/dict/testkit"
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
	d.writeFiles("")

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

// writeFiles writes the files of the tables, with some more settings.
func (d *watchedDatabase) writeFiles(settings string) {
	for name, query := range judgedQueries(d.kind) {
		text := strings.Replace(d.server.fileFor(d.account, query), d.server.hostAndPort(), d.cutter.address, 1) + settings
		if name == "aliases" && d.kind != "ldap" {
			text += "dump_query = SELECT address, target FROM forward\n"
		}
		writeSettled(d.t, filepath.Join(d.dir, name), text, 0o600)
	}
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

// wantFewFailedHandshakes adds settings with which the handshake fails, and ensures that the agents do not repeat it. The server does the
// counting, because the copies keep their previous settings and may log in with them meanwhile.
func (d *watchedDatabase) wantFewFailedHandshakes(settings string) {
	d.t.Helper()
	admin := d.server.(hostingMariaDB).admin
	before := abortedConnects(d.t, admin)
	d.writeFiles(settings)
	testkit.Eventually(d.t, "a handshake fails", func() error {
		if abortedConnects(d.t, admin) == before {
			return errors.New("no agent has tried")
		}
		return nil
	})
	time.Sleep(retryWindow)
	if failed := abortedConnects(d.t, admin) - before; failed >= maxFailedLogins {
		d.t.Errorf("%d handshakes have failed", failed)
	}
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

// TestDatabase_Connections ensures that a cluster keeps one connection to a database, and that it repeats a refused login or a failed
// handshake only when the settings have changed.
func TestDatabase_Connections(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			d := startWatchedDatabase(t, kind, "1s")
			testkit.Eventually(t, "the cluster has one connection", func() error {
				if open := d.cutter.openConnections(); open != 1 {
					return fmt.Errorf("it has %d", open)
				}
				return nil
			})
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
			d.writeFiles("")
			d.wantNewAlias()

			// Only MySQL and MariaDB block a host for failed handshakes. This server has no TLS.
			if kind == "mysql" {
				d.wantFewFailedHandshakes("tls_verify_cert = yes\ntls_CAfile = " + testkit.NewCA(t).Issue("server", nil).CA + "\n")
				d.writeFiles("")
				d.wantNewAlias()
			}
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
	d.server.start()
	awaitEntry(t, agent, "aliases", address)
	awaitCurrentCopies(t, agent, 3)

	// In PostgreSQL, an error also ends the transaction in which the other tables are read.
	address = d.data.addAlias()
	d.server.store(d.data.hosting)
	d.server.(hostingPostgreSQL).exec("ALTER TABLE twin RENAME base TO renamed")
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
