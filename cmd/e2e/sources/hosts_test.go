package sources

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
	"postraft/ops/source"
)

// startKind starts a server, and returns it with the text of a source's file, in which HOSTS stands for the hosts.
func startKind(t *testing.T, kind string) (*servertest.Server, string) {
	const sqlLogin = "hosts = HOSTS\nuser = mail\npassword = " + clitest.ServerPassword + "\n"
	switch kind {
	case "mysql":
		return sqlkit.StartMariaDB(t).Server, sqlLogin + "dbname = mail\ndump_query = SELECT 'k', 'v'\n"
	case "pgsql":
		return sqlkit.StartPostgreSQL(t).Server, sqlLogin + "dbname = postgres\ndump_query = CREATE TEMP TABLE t AS SELECT 1 k, 2 v; TABLE t\n"
	default:
		return startExampleDirectory(t, readerLDIF), "server_host = HOSTS\nsearch_base = dc=example,dc=com\n" +
			"bind_dn = cn=reader,dc=example,dc=com\nbind_pw = " + clitest.ServerPassword + "\nquery_filter = (sn=%s)\nresult_attribute = cn\n"
	}
}

// TestSource_KeepsConnection ensures that readings neither log in again nor try a host that is down, that a lost connection fails no
// reading, and that the source returns to its first host.
func TestSource_KeepsConnection(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range []string{"mysql", "pgsql", "ldap"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			server, text := startKind(t, kind)
			first, second := startCutter(t, server.Address), startCutter(t, server.Address)
			from, err := source.Parse(kind + ":" + server.WriteFile("source.cf", strings.Replace(text, "HOSTS", first.address+" "+second.address, 1)))
			if err != nil {
				t.Fatal(err)
			}
			from.Pool = new(source.Pool)
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() { from.Pool.Run(ctx) })

			readsFrom := func(want *cutter) {
				t.Helper()
				testkit.Eventually(t, "three readings open no connection", func() error {
					before := first.accepted.Load() + second.accepted.Load()
					for range 3 {
						reading, err := from.Read(ctx, dict.TypeHash, new(atomic.Int64), nil)
						if err != nil || reading.Len() != 1 {
							t.Fatalf("%v, %v", reading, err)
						}
						if reading.Host != want.address {
							return fmt.Errorf("read from %s, want %s", reading.Host, want.address)
						}
					}
					if opened := first.accepted.Load() + second.accepted.Load() - before; opened > 0 {
						return fmt.Errorf("%d connections", opened)
					}
					return nil
				})
			}
			first.cutAfter(1)
			readsFrom(second)
			second.cutAfter(0)
			readsFrom(second)
			first.cutAfter(0)
			readsFrom(first)
		})
	}
}

// TestSource_LaggingHost ensures that a failover to a replica keeps the mailboxes that it lacks, and warns until the primary is back.
// The primary has autocommit off, which must not freeze what a kept connection sees.
func TestSource_LaggingHost(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	primary, replica := sqlkit.StartMariaDB(t), sqlkit.StartMariaDB(t)
	const create = "CREATE TABLE mailbox SELECT CONCAT('u', seq) name FROM "
	primary.Exec(create + mariaDBSequence(21))
	replica.Exec(create + mariaDBSequence(20))
	file := primary.WriteFile("mysql.cf", "hosts = "+primary.Address+" "+replica.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+
		"\ndbname = mail\ndump_query = SELECT name, 'OK' FROM mailbox\n")
	n := clitest.StartAgent(t, "--source", "boxes=mysql:"+file, "--source-interval", "1s")
	n.Finds("boxes", "u21", "OK")

	primary.Kill()
	n.Warns("from "+replica.Address, "1 of the table's entries", "source sync boxes --force")
	n.OK("get", "boxes", "u21")
	primary.Args = append(primary.Args, "--autocommit=0")
	primary.Start()
	n.Warns()
	primary.Exec("BEGIN NOT ATOMIC DELETE FROM mailbox WHERE name = 'u21'; COMMIT; END")
	n.Finds("boxes", "u21", "")
}
