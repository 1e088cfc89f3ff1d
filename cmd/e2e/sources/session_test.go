package sources

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/source"
)

// keptSource returns the source for a file, with a pool that keeps its connection until the test ends.
func keptSource(t *testing.T, kind, path string) source.Source {
	t.Helper()
	from, err := source.Parse(kind + ":" + path)
	if err != nil {
		t.Fatal(err)
	}
	from.Pool = new(source.Pool)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { from.Pool.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return from
}

// onlyValue reads a source that has one entry, and returns its value.
func onlyValue(t *testing.T, from source.Source) string {
	t.Helper()
	reading, err := from.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range reading.All() {
		return string(value)
	}
	t.Fatal("the source has no entry")
	return ""
}

// TestSource_NoStateBetweenReadings ensures that a query gives the same result on a kept connection as on a new one, even if it changes
// its session.
func TestSource_NoStateBetweenReadings(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	mariadb := sqlkit.StartMariaDB(t)
	mariadb.Exec("CREATE FUNCTION counted() RETURNS INT BEGIN SET @n = COALESCE(@n, 0) + 1; RETURN @n; END",
		"CREATE PROCEDURE listed() BEGIN CREATE TEMPORARY TABLE t SELECT 'k', 1; SELECT * FROM t; END")
	postgres := sqlkit.StartPostgreSQL(t)

	for _, tt := range []struct{ kind, query string }{
		{"mysql", "SELECT 'k', @m := COALESCE(@m, 0) + 1"},
		{"mysql", "SELECT 'k', counted()"},
		{"mysql", "CALL listed()"},
		{"pgsql", "SELECT 'k', set_config('a.b', concat(current_setting('a.b', true), '1'), false)"},
		{"pgsql", "PREPARE p AS SELECT 'k', 1; EXECUTE p"},
		{"pgsql", "BEGIN; CREATE TEMP TABLE t AS SELECT 'k' k, 1 v; COMMIT; TABLE t"},
	} {
		server, database := mariadb, "mail"
		if tt.kind == "pgsql" {
			server, database = postgres, "postgres"
		}
		text := "hosts = " + server.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = " + database +
			"\ndump_query = " + tt.query + "\n"
		from := keptSource(t, tt.kind, server.WriteFile("source.cf", text))
		for range 4 {
			if got := onlyValue(t, from); got != "1" {
				t.Errorf("%s: got %q, want 1", tt.query, got)
			}
		}
	}
}

// TestSource_HungHost ensures that a reading turns to the next host if the first accepts the login, but never answers the query.
func TestSource_HungHost(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	first, text := startKind(t, "mysql")
	second := sqlkit.StartMariaDB(t)
	text = strings.Replace(text, "HOSTS", first.Address+" "+second.Address, 1) +
		"dump_query = SELECT 'k', SLEEP(IF(@@port = " + first.Port() + ", 3600, 0))\n"
	from := keptSource(t, "mysql", first.WriteFile("source.cf", text))
	for range 2 {
		if got := onlyValue(t, from); got != "0" {
			t.Errorf("got %q, want 0", got)
		}
	}
}
