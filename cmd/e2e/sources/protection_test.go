package sources

// The tests in this file ensure that the reader cannot harm its database.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/budget"
	"postraft/ops/source"
)

// A protectedServer is an SQL server with 30 aliases in the table forward. Its account may do everything.
type protectedServer struct {
	*sqlkit.Database
	kind  string
	login string // the lines of a file that reach it
}

// forEachSQLServer runs a test on MariaDB and on PostgreSQL.
func forEachSQLServer(t *testing.T, test func(t *testing.T, s protectedServer)) {
	t.Parallel()
	for _, kind := range []string{"mysql", "pgsql"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, startProtectedServer(t, kind))
		})
	}
}

func startProtectedServer(t *testing.T, kind string) protectedServer {
	s := protectedServer{kind: kind}
	if kind == "mysql" {
		s.Database = sqlkit.StartMariaDB(t)
		s.login = loginOf(s.Database, "mail")
	} else {
		s.Database = sqlkit.StartPostgreSQL(t)
		s.login = loginOf(s.Database, "postgres")
	}
	s.Exec("CREATE TABLE forward (address VARCHAR(99), target VARCHAR(99))",
		"INSERT INTO forward SELECT CONCAT('shop', seq, '@example.com'), 'ann@example.net' FROM "+s.numbers(30))
	return s
}

// pick returns the text for the server's dialect.
func (s protectedServer) pick(mysql, pgsql string) string {
	if s.kind == "mysql" {
		return mysql
	}
	return pgsql
}

// numbers returns a table whose column seq counts from 1.
func (s protectedServer) numbers(count int) string {
	return s.pick(mariaDBSequence(count), fmt.Sprintf("generate_series(1, %d) seq", count))
}

// source returns a source on the server. name is as in postraft.cf, with KIND for the server's kind.
func (s protectedServer) source(name, lines string) source.Source {
	from, err := source.Parse(strings.Replace(name, "KIND", s.kind, 1))
	kit.Must(s.T, err)
	from.Text = s.login + lines + "\n"
	return from
}

// value returns the first cell of a query's result.
func (s protectedServer) value(t *testing.T, expression, rest string) string {
	return onlyValue(t, s.source("KIND:/x", "dump_query = SELECT 'k', "+expression+" "+rest))
}

func readAll(ctx context.Context, from source.Source) (*source.Reading, error) {
	return from.Read(ctx, dict.TypeHash, new(atomic.Int64), nil)
}

// A blackHole passes connections on to a server, up to some request. Then it neither forwards nor closes anything, as if the client had lost
// its network.
type blackHole struct {
	address string
	isLast  func(count int64, request string) bool

	requests atomic.Int64
	isCut    atomic.Bool
}

// startBlackHole returns a blackHole that is closed at the end of the test.
func startBlackHole(t *testing.T, server string, isLast func(count int64, request string) bool) *blackHole {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	hole := &blackHole{address: listener.Addr().String(), isLast: isLast}

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	context.AfterFunc(t.Context(), func() { listener.Close() })
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { client.Close() })
			if hole.isCut.Load() {
				continue
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				continue
			}
			context.AfterFunc(t.Context(), func() { upstream.Close() })
			running.Go(func() { hole.forwardRequests(upstream, client) })
			running.Go(func() { hole.forwardReplies(client, upstream) })
		}
	})
	return hole
}

func (h *blackHole) forwardRequests(server io.Writer, client io.Reader) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil || h.isCut.Load() {
			return
		}
		if h.isLast(h.requests.Add(1), string(buffer[:n])) {
			h.isCut.Store(true)
		}
		server.Write(buffer[:n])
	}
}

func (h *blackHole) forwardReplies(client io.Writer, server io.Reader) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := server.Read(buffer)
		if err != nil || h.isCut.Load() {
			return
		}
		client.Write(buffer[:n])
	}
}

// TestProtection_VanishedReader cuts a reader off after each request of its login and its round. That includes a result which is too large
// for the network's buffers, and a query which takes an hour. The server must release all their locks by itself, so that an ALTER TABLE ends,
// and a plain Postfix gets the answers that have waited behind it.
func TestProtection_VanishedReader(t *testing.T) {
	testkit.Long(t)
	forEachSQLServer(t, func(t *testing.T, s protectedServer) {
		site := newSite(t)
		const lookup = "query = SELECT target FROM forward WHERE address = '%s'"
		table := s.kind + ":" + writeSettled(t, filepath.Join(site, "forward.cf"), s.login+lookup+"\n", 0o644)
		ctx, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		defer readers.Wait()
		defer stop()
		cutOff := func(dump string, isLast func(count int64, request string) bool) {
			hole := startBlackHole(t, s.Address, isLast)
			tables := []source.RoundTable{
				{Name: "source", Source: s.source("KIND:/x", "hosts = "+hole.address+"\ndump_query = "+dump), Rows: new(atomic.Int64)},
				{Name: "copy", Source: s.source("fallback:KIND:/x", "hosts = "+hole.address+"\n"+lookup)},
			}
			readers.Go(func() { new(source.Reader).Read(ctx, source.Round{Tables: tables, StatementLimit: 10 * time.Second}) })
			testkit.Eventually(t, "the reader is cut off", func() error {
				if !hole.isCut.Load() {
					return fmt.Errorf("it has sent %d requests", hole.requests.Load())
				}
				return nil
			})
		}
		const untilLookups = 32 // A login and a round send fewer requests than that before the lookups of the copy.
		for last := range int64(untilLookups) {
			cutOff("SELECT address, target FROM forward", func(count int64, _ string) bool { return count > last })
		}
		for _, dump := range []string{
			"SELECT address, LPAD(target, 100000, 'x') FROM forward, " + s.numbers(30),
			"SELECT address, CONCAT(target, " + s.pick("SLEEP", "pg_sleep") + "(3600)) FROM forward",
		} {
			cutOff(dump, func(_ int64, request string) bool { return strings.Contains(request, dump) })
		}

		// The limits are the server's own timers, which have begun before this.
		alterCh := make(chan error, 1)
		go func() { alterCh <- s.Do("ALTER TABLE forward ADD COLUMN note INT") }()
		s.awaitLockWait(t)
		answerCh := make(chan string, 1)
		go func() { answerCh <- askPostmap(t, site, table, []string{"shop1@example.com"})["shop1@example.com"] }()
		select {
		case err := <-alterCh:
			kit.Must(t, err)
		case <-time.After(30 * time.Second):
			s.Kill()
			t.Error("ALTER TABLE is still waiting after 30 seconds")
		}
		if answer := <-answerCh; answer != "ann@example.net" {
			t.Errorf("Postfix has got %q", answer)
		}
	})
}

// awaitLockWait waits until a statement is waiting for the lock of a table.
func (s protectedServer) awaitLockWait(t *testing.T) {
	t.Helper()
	waiting := s.pick("FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for table%'", "FROM pg_locks WHERE NOT granted")
	testkit.Eventually(t, "a statement waits for a lock", func() error {
		if s.value(t, "COUNT(*)", waiting) == "0" {
			return errors.New("none does")
		}
		return nil
	})
}

// TestProtection_AbandonedQuery ensures that a query ends on the server when the reader gives it up, although it has no time limit.
func TestProtection_AbandonedQuery(t *testing.T) {
	testkit.Long(t)
	forEachSQLServer(t, func(t *testing.T, s protectedServer) {
		// Unlike a single long SLEEP, this does not look at its connection.
		slow := "SELECT 'slow', SUM(LENGTH(CONCAT(" + s.pick("SLEEP", "pg_sleep") + "(0.1 + 0 * seq), seq))) FROM " + s.numbers(100_000)
		running := s.pick("FROM information_schema.PROCESSLIST WHERE INFO", "FROM pg_stat_activity WHERE state = 'active' AND query") +
			" LIKE CONCAT('%slo', 'w%SUM%')"
		awaitCount := func(want string) {
			testkit.Eventually(t, "the query runs "+want+" times", func() error {
				if got := s.value(t, "COUNT(*)", running+s.pick(" AND ID <> CONNECTION_ID()", " AND pid <> pg_backend_pid()")); got != want {
					return fmt.Errorf("it runs %s times", got)
				}
				return nil
			})
		}

		ctx, giveUp := context.WithCancel(t.Context())
		var reading sync.WaitGroup
		defer reading.Wait()
		defer giveUp()
		reading.Go(func() { readAll(ctx, s.source("KIND:/x", "dump_query = "+slow)) })
		awaitCount("1")
		giveUp()
		awaitCount("0")
	})
}

// TestProtection_OnlyReads ensures that the server refuses the changes of Postfix's query and of one that is derived from it, however they
// are made, and that a query which the operator has written still works.
func TestProtection_OnlyReads(t *testing.T) {
	testkit.Long(t)
	forEachSQLServer(t, func(t *testing.T, s protectedServer) {
		const count = "UPDATE used SET times = times + 1"
		s.Exec("CREATE TABLE used (times INT)", "INSERT INTO used VALUES (0)")
		if s.kind == "mysql" {
			s.Exec("CREATE FUNCTION note_use(t TEXT) RETURNS TEXT BEGIN "+count+"; RETURN t; END",
				"CREATE PROCEDURE find(k TEXT) BEGIN START TRANSACTION; "+count+"; COMMIT; SELECT k; END")
		} else {
			s.Exec("CREATE FUNCTION note_use(t TEXT) RETURNS TEXT LANGUAGE plpgsql AS 'BEGIN " + count + "; RETURN t; END'")
		}
		const lookup = "query = SELECT note_use(target) FROM forward WHERE address = '%s'"
		const dump = "dump_query = SELECT address, note_use(target) FROM forward"

		for _, from := range []source.Source{
			s.source("KIND:/x"+source.CopySuffix, lookup+"\n"+dump),
			s.source("fallback:KIND:/x", lookup),
			s.source("fallback:KIND:/x", "query = "+s.pick("CALL find('%s')", "COMMIT; "+count+"; SELECT '%s'")),
		} {
			table := source.RoundTable{Source: from, Rows: new(atomic.Int64)}
			result := new(source.Reader).Read(t.Context(), source.Round{Tables: []source.RoundTable{table}, Effort: source.OnRequest})
			if err := result.Outcomes[0].Err; !errors.Is(err, source.ErrWrites) {
				t.Errorf("%s has the error %v", from.Text, err)
			}
		}
		if times := s.value(t, "times", "FROM used"); times != "0" {
			t.Errorf("the reader has committed %s updates", times)
		}

		if reading, err := readAll(t.Context(), s.source("KIND:/x", lookup+"\n"+dump)); err != nil || reading.Len() != 30 {
			t.Errorf("the operator's query has the error %v", err)
		}
	})
}

// TestProtection_ReplacedTable ensures that PostgreSQL's table is not taken for empty if a job replaces it while the reader waits for its lock.
func TestProtection_ReplacedTable(t *testing.T) {
	t.Parallel()
	s := startProtectedServer(t, "pgsql")
	s.Exec("CREATE TABLE master AS TABLE forward", "CREATE TABLE spare (LIKE forward)", "CREATE VIEW aliases AS TABLE forward")
	const awaitReader = "DO 'BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP PERFORM pg_sleep(0.01); END LOOP; END'"
	for _, test := range []struct{ table, job string }{
		{table: "aliases", job: "TRUNCATE forward; INSERT INTO forward TABLE master"},
		{table: "forward", job: "INSERT INTO spare TABLE master; ALTER TABLE forward RENAME TO previous; ALTER TABLE spare RENAME TO forward"},
	} {
		jobCh := make(chan error, 1)
		go func() { jobCh <- s.Do("BEGIN; " + test.job + "; " + awaitReader + "; COMMIT") }()

		// A reading that comes before the job sees the old rows. One that waits too long for the lock fails, which is no wrong answer.
		for len(jobCh) == 0 {
			reading, err := readAll(t.Context(), s.source("KIND:/x", "dump_query = SELECT address, target FROM "+test.table))
			if err == nil && reading.Len() != 30 {
				t.Errorf("after %s, the source has %d entries", test.job, reading.Len())
			}
		}
		kit.Must(t, <-jobCh)
	}
}

// TestProtection_HugeResults ensures that the reader neither takes one huge value into memory, nor reads an endless result to its end.
func TestProtection_HugeResults(t *testing.T) {
	testkit.Long(t)
	// The test measures the allocations of its process, so it does not run beside others.
	for _, kind := range []string{"mysql", "pgsql"} {
		s := startProtectedServer(t, kind)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readAll(t.Context(), s.source("KIND:/x", "dump_query = SELECT 'k', "+strings.Repeat("REPEAT('x', 15000000), ", 3)+"REPEAT('x', 15000000)"))
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; !errors.Is(err, source.ErrData) || allocated > 30 {
			t.Errorf("%s: a row of 60 MB has taken %d MB, with the error %v", kind, allocated, err)
		}

		// The hint makes MySQL send rows at once, instead of buffering the join.
		const product = "/*+ NO_BNL() */ UUID(), 1 FROM forward a, forward b, forward c, forward d, forward e, forward f, forward g, forward h"
		endless := s.source("KIND:/x", "dump_query = SELECT "+s.pick(product, "generate_series(1, 999999999999), 1"))
		const limit = 1 << 20
		endless.Memory = budget.New(budget.Config{Limit: 1 << 40, CheckInput: func(size int64) error {
			if size > limit {
				return budget.ErrExhausted
			}
			return nil
		}}).NewReservation("")
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		_, err = readAll(ctx, endless)
		cancel()
		if !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("%s: an endless result has the error %v", kind, err)
		}
	}
}

// TestProtection_RefusedLogins ensures that MariaDB's refusals of a correct password are not repeated either.
func TestProtection_RefusedLogins(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	server := startHostingMariaDB(t, plainLayout())
	server.Exec("CREATE USER stranger IDENTIFIED BY 'first'", "CREATE USER expired IDENTIFIED BY 'first' PASSWORD EXPIRE",
		"GRANT SELECT ON mail.* TO expired")
	for _, disconnects := range []string{"ON", "OFF"} {
		server.stop()
		server.Args = append(server.Args, "--disconnect-on-expired-password="+disconnects)
		server.Start()
		for _, name := range []string{"stranger", "expired"} {
			from, err := source.Parse("mysql:/x")
			kit.Must(t, err)
			from.Text = server.fileFor(databaseAccount{name: name, password: "first"}, "") + "dump_query = SELECT 1, 2\n"
			if _, err := readAll(t.Context(), from); !errors.Is(err, source.ErrLoginRefused) {
				t.Errorf("%s has the error %v", name, err)
			}
		}
	}
}
