package sources

import (
	"database/sql"
	"fmt"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// addSettings appends lines to main.cf.
func (r *mailRelay) addSettings(lines string) {
	r.t.Helper()
	r.Write("main.cf", r.Read("main.cf")+lines)
}

// TestFallback_TableOfNetworks ensures that a table returns to its server although its query fails for any key but an IP address.
func TestFallback_TableOfNetworks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	pg := sqlkit.StartPostgreSQL(t)
	pg.Exec("CREATE TABLE acl (net cidr, action text)", "INSERT INTO acl VALUES ('192.0.2.0/24', 'reject')")
	kit.WriteSettled(t, r.File("acl.cf"), loginOf(pg, "postgres")+"query = SELECT action FROM acl WHERE net >>= '%s'\n")
	table := "pgsql:" + r.File("acl.cf")
	r.addSettings("postscreen_access_list = proxy:" + table + "\nproxy_read_maps = $relay_recipient_maps $postscreen_access_list\n")
	r.Adopt()

	client := r.Proxymap("proxymap")

	pg.Kill()
	if status, _, err := client.Lookup(table, "192.0.2.1"); status != kit.StatusRetry {
		t.Fatalf("without the server, the status is %q (%v)", status, err)
	}
	pg.Start()
	r.Reload() // Otherwise Postfix avoids the host for a minute.
	testkit.Eventually(t, "the server answers again", func() error {
		if status, value, err := client.Lookup(table, "192.0.2.2"); value != "reject" {
			return fmt.Errorf("status %q, error %v", status, err)
		}
		return nil
	})
}

// TestFallback_LockedTable ensures that mail flows while a table is locked, that further messages block no further processes of
// proxymap(8), and that the tables return to the server afterwards.
func TestFallback_LockedTable(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t, "--source-interval", "1h")
	r.Adopt()
	db, err := sql.Open("mysql", "mail:"+clitest.ServerPassword+"@tcp("+r.server.Address+")/mail")
	kit.Must(t, err)
	defer db.Close()
	locker, err := db.Conn(t.Context())
	kit.Must(t, err)
	defer locker.Close()
	blocked := func() (count int) {
		const query = "SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'"
		kit.Must(t, db.QueryRow(query).Scan(&count))
		return count
	}

	_, err = locker.ExecContext(t.Context(), "LOCK TABLES box WRITE")
	kit.Must(t, err)
	r.wantOutage()
	atFirst := blocked()
	for range 5 {
		r.wantOutage()
	}
	if now := blocked(); atFirst == 0 || now > atFirst+2 {
		t.Errorf("%d queries were waiting for the lock at first, and now %d are", atFirst, now)
	}

	for _, statement := range []string{"INSERT INTO box VALUES ('new@example.com', 'x', 1)", "UNLOCK TABLES"} {
		_, err = locker.ExecContext(t.Context(), statement)
		kit.Must(t, err)
	}
	testkit.Eventually(t, "the server answers again", func() error { return r.send("new@example.com", "250") })
}
