package sourcesync_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// TestScheduler_OneChange ensures that the tables of a database share one connection, and change together.
func TestScheduler_OneChange(t *testing.T) {
	simulateDatabase(t, 3, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.define("boxes", "db1", mailboxDump)
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		// Nodes that start together may each read some tables, until they have seen each other's records. The half second keeps a sync
		// from coming between the two changes.
		time.Sleep(30*time.Second + time.Second/2)

		s.server.Put("alias", "new@example.com eve@example.com")
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		s.within(3*time.Second, "boxes", "eve@example.com", "eve/")
		state := s.Leader().FSM().State()
		versions := map[uint64]bool{}
		for name := range s.tables {
			table, _ := state.Table(name)
			versions[table.Version] = true
		}
		if len(versions) != 1 {
			s.Errorf("the tables have the versions %v", versions)
		}
		s.want("copy", "new@example.com", "eve@example.com")
		if open := s.server.TakeUsage().OpenSessions; open != 1 {
			s.Errorf("the cluster has %d connections", open)
		}
	})
}

// TestScheduler_OwnInterval ensures that a table keeps its source_interval, alone and beside another table of its database, and even when
// that one is synchronized by hand.
func TestScheduler_OwnInterval(t *testing.T) {
	testOwnInterval(t, mailboxDump)
}

// TestScheduler_OwnIntervalOfCopy is TestScheduler_OwnInterval for a fallback copy.
func TestScheduler_OwnIntervalOfCopy(t *testing.T) {
	testkit.Long(t)
	testOwnInterval(t, mailboxQuery)
}

func testOwnInterval(t *testing.T, file string) {
	for _, hasNeighbour := range []bool{false, true} {
		simulateDatabase(t, 1, func(s *site) {
			s.define("big", "db1", file)
			s.setInterval("big", 5*time.Minute)
			if hasNeighbour {
				s.define("small", "db1", aliasDump)
			}
			s.startAll()
			s.awaitNoneStale()
			s.server.TakeUsage()

			s.server.Put("mailbox", "eve@example.com example.com eve/")
			if hasNeighbour && file == mailboxDump {
				s.syncNow("small", tables.ImportOptions{})
			}
			time.Sleep(4 * time.Minute)
			usage := s.server.TakeUsage()
			if usage.Count("mailbox") > 0 || hasNeighbour && usage.Count("alias") < 100 {
				s.Errorf("%s: in 4 minutes, big was read %d times, and small %d times", file, usage.Count("mailbox"), usage.Count("alias"))
			}
			s.within(time.Minute+5*time.Second, "big", "eve@example.com", "eve/")
		})
	}
}

// TestScheduler_SlowTable ensures that a slow query is synchronized without a failure, that it holds up no other table, and that it needs its
// second connection only while it is slow.
func TestScheduler_SlowTable(t *testing.T) {
	t.Run("source", func(t *testing.T) {
		testSlowTable(t, mailboxDump)
	})
	t.Run("copy", func(t *testing.T) {
		testkit.Long(t)
		testSlowTable(t, mailboxQuery)
	})
}

func testSlowTable(t *testing.T, file string) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("slow", "db1", file)
		s.define("small", "db1", aliasDump)
		listsAll := map[string]string{mailboxDump: "FROM mailbox", mailboxQuery: "`mailbox`"}
		s.server.Delay(listsAll[file], 35*time.Second)
		s.startAll()
		testkit.Within(s.T, 100*time.Second, "the slow table is synchronized", func() error {
			if problems := s.agent(s.Leader()).Problems(); len(problems) > 0 {
				s.Fatalf("the problems are %+v", problems)
			}
			return s.check("slow", "box1@example.com", "box1/")
		})

		for i := range 10 {
			address := fmt.Sprintf("new%d@example.com", i)
			s.server.Put("alias", address+" x@example.net")
			s.within(3*time.Second, "small", address, "x@example.net")
			time.Sleep(7 * time.Second)
		}

		s.server.Intercept(nil)
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		time.Sleep(10 * time.Minute)
		s.want("slow", "eve@example.com", "eve/")
		if open := s.server.TakeUsage().OpenSessions; open != 1 {
			s.Errorf("%s: there are still %d connections", file, open)
		}
	})
}

// TestScheduler_SlowTableOnRequest ensures that "source sync" waits for a query that has become slow.
func TestScheduler_SlowTableOnRequest(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("slow", "db1", mailboxDump)
		s.setInterval("slow", time.Hour)
		s.startAll()
		s.awaitNoneStale()
		s.server.Delay("mailbox", 3*time.Minute) // source_interval allows that much.
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		s.syncNow("slow", tables.ImportOptions{})
		s.want("slow", "eve@example.com", "eve/")
	})
}

// TestScheduler_EndlessQuery ensures that a query without an end holds up the other tables only once, and makes only its own table stale.
func TestScheduler_EndlessQuery(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("endless", "db1", mailboxDump)
		s.define("small", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()

		s.server.Delay("mailbox", 1000*time.Hour)
		time.Sleep(15 * time.Second)
		for i := range 30 {
			address := fmt.Sprintf("new%d@example.com", i)
			s.server.Put("alias", address+" x@example.net")
			s.within(3*time.Second, "small", address, "x@example.net")
			time.Sleep(9 * time.Second)
		}
		s.awaitStale("endless")
		if open := s.server.TakeUsage().OpenSessions; open > 2 {
			s.Errorf("there are %d connections", open)
		}
	})
}

// TestScheduler_RetriesDatabase ensures that a failure is retried soon whatever source_interval says, then less often, and that the retries
// of one table do not include the others.
func TestScheduler_RetriesDatabase(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.define("boxes", "db1", mailboxDump)
		s.setInterval("aliases", time.Hour)
		s.setInterval("boxes", time.Hour)
		s.server.Stop()
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, "mailbox") {
				return errors.New("permission denied")
			}
			return nil
		})
		s.startAll()
		time.Sleep(8 * time.Second)
		s.server.Start()
		s.within(4*time.Second, "aliases", "alias1@example.com", "box1@example.com")

		time.Sleep(5 * time.Minute) // The pause between retries has then grown to its limit of a minute.
		s.server.TakeUsage()
		time.Sleep(10 * time.Minute)
		if usage := s.server.TakeUsage(); usage.Count("alias") > 0 || usage.Count("mailbox") < 9 || usage.Count("mailbox") > 11 {
			s.Errorf("in 10 minutes, there were the queries %q", usage.Queries)
		}
		s.server.Intercept(nil)
		s.within(61*time.Second, "boxes", "box1@example.com", "box1/")
	})
}

// TestScheduler_RetriesCommand ensures that a command which has failed does not wait for its source_interval.
func TestScheduler_RetriesCommand(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		node := s.Leader()
		s.block(node)
		s.start(node, "")
		hourly := s.definition(node, "a")
		hourly[0].Every = time.Hour
		s.agent(node).Configure(hourly, "")
		s.allReport("no access")

		s.unblock(node)
		testkit.Within(t, 5*time.Second, "the table is current", func() error {
			if stale := s.agent(node).StaleTables(); len(stale) > 0 {
				return fmt.Errorf("%+v", stale)
			}
			return nil
		})
		if reads := s.countReads(10 * time.Minute)[node.Name()]; reads > 0 {
			t.Errorf("the command has run %d more times", reads)
		}
	})
}

// TestScheduler_RefusedLogin ensures that a whole cluster repeats a refused login too rarely to lock the account.
func TestScheduler_RefusedLogin(t *testing.T) {
	simulateDatabase(t, 3, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.define("copy", "db1", mailboxQuery)
		s.startAll()
		s.awaitNoneStale()

		s.server.SetPassword("another")
		s.server.Stop()
		s.server.Start()
		s.server.TakeUsage()
		time.Sleep(3 * time.Minute)
		if logins := s.server.TakeUsage().Logins; logins != 2 {
			s.Errorf("there were %d logins", logins)
		}
		s.awaitStale("aliases", "copy")
		s.want("copy", "box1@example.com", "box1/")
	})
}

// TestScheduler_WorkingLogin ensures that an answer which Postfix gets on another relay ends the pause, but only if it has the same login.
func TestScheduler_WorkingLogin(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.startWith(s.Nodes[0], s.definedTables())
		s.startWith(s.Nodes[1], nil)
		s.awaitNoneStale()
		s.server.SetPassword("another")
		s.server.Stop()
		s.server.Start()
		s.awaitStale("aliases")
		s.server.SetPassword("in-memory-only")
		s.server.TakeUsage()

		relay := s.agent(s.Nodes[1]).coordinator
		time.Sleep(time.Second)
		if !isRefused(relay, "aliases", s.tables["aliases"].Source.Login()) {
			s.Errorf("the relay does not know that the reader's login is refused")
		}
		// One in 4096 other logins has the same hint by chance.
		if isRefused(relay, "aliases", "second") && isRefused(relay, "aliases", "third") {
			s.Errorf("other logins count as refused")
		}
		relay.NoteWorkingLogin(s.Context(), "aliases", "another login", time.Now())
		time.Sleep(5 * time.Second)
		if logins := s.server.TakeUsage().Logins; logins != 0 {
			s.Errorf("there were %d logins", logins)
		}
		relay.NoteWorkingLogin(s.Context(), "aliases", s.tables["aliases"].Source.Login(), time.Now())
		s.awaitNoneStale()
	})
}

// TestScheduler_RefusalBesideOutage ensures that a refusal is not reported while another host of the database is unreachable.
func TestScheduler_RefusalBesideOutage(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1 db2", aliasDump)
		s.database.Server("db2").SetPassword("another")
		s.startAll()
		s.awaitNoneStale()
		relay := s.agent(s.Nodes[0]).coordinator
		login := s.tables["aliases"].Source.Login()

		s.server.Stop()
		s.awaitStale("aliases")
		if nodes := relay.RefusedNodes("aliases", login); len(nodes) != 0 {
			s.Errorf("the outage of db1 counts as a refusal to %q", nodes)
		}

		s.server.SetPassword("another")
		s.server.Start()
		time.Sleep(2 * time.Minute)
		if nodes := relay.RefusedNodes("aliases", login); len(nodes) != 1 {
			s.Errorf("both hosts refuse the login, but the refused nodes are %q", nodes)
		}
	})
}

// TestScheduler_ServerStopsAfterRefusal ensures that the nodes know when a refused login was last tried, and that a manual sync makes
// exactly one more attempt, whose result they learn at once.
func TestScheduler_ServerStopsAfterRefusal(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.startWith(s.Nodes[0], s.definedTables())
		s.startWith(s.Nodes[1], nil)
		s.awaitNoneStale()
		s.server.SetPassword("another")
		s.server.Stop()
		s.server.Start()
		s.awaitStale("aliases")
		time.Sleep(10 * time.Minute)

		relay := s.agent(s.Nodes[1])
		wantLastTried := func(ago time.Duration) {
			s.Helper()
			lastTried := relay.coordinator.LastRefusal("aliases")
			if age := time.Since(lastTried); age < ago || age > ago+5*time.Second {
				s.Errorf("the login was last tried %v ago, want %v", age, ago)
			}
			want := "the login was last tried at " + lastTried.Local().Format(time.DateTime)
			if warnings := strings.Join(relay.warnings.Texts(), "\n"); !strings.Contains(warnings, want) {
				s.Errorf("%q lacks %q", warnings, want)
			}
		}
		const settleTime = 3 * time.Second
		syncInVain := func() {
			s.Helper()
			if _, err := relay.Sync(s.Context(), relay.service, "aliases", tables.ImportOptions{}, new(atomic.Int64)); err == nil {
				s.Fatal("the sync has succeeded")
			}
			time.Sleep(settleTime)
		}
		wantLastTried(10 * time.Minute)

		s.server.TakeUsage()
		syncInVain()
		wantLastTried(0)
		time.Sleep(10 * time.Minute)
		if logins := s.server.TakeUsage().Logins; logins != 1 {
			s.Errorf("there were %d logins, want 1", logins)
		}

		s.server.Stop()
		syncInVain()
		if isRefused(relay.coordinator, "aliases", s.tables["aliases"].Source.Login()) {
			s.Errorf("the stopped server still counts as refusing the login")
		}
	})
}

// TestScheduler_RefusalOutlastsReader ensures that the other nodes still know of a refusal after the reader has stopped.
func TestScheduler_RefusalOutlastsReader(t *testing.T) {
	simulateDatabase(t, 3, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		reader := s.awaitReader(func(string) bool { return true })
		s.server.SetPassword("another")
		s.server.Stop()
		s.server.Start()
		s.awaitStale("aliases")

		s.kill(reader)
		time.Sleep(time.Minute)
		login := s.tables["aliases"].Source.Login()
		for _, node := range s.Nodes {
			if node != reader && !isRefused(s.agent(node).coordinator, "aliases", login) {
				s.Errorf("%s has forgotten the refusal", node.Name())
			}
		}
	})
}

// TestScheduler_HourlyLimit ensures that the reader waits between its syncs as long as the account's limit demands.
func TestScheduler_HourlyLimit(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.server.LimitStatements(720)
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		s.server.TakeUsage()
		time.Sleep(10 * time.Minute)

		// Each sync has three statements, and may take a quarter of the 120 in that time.
		if syncs := s.server.TakeUsage().Count("alias"); syncs < 9 || syncs > 10 {
			s.Errorf("there were %d syncs", syncs)
		}
	})
}

// isRefused reports whether the server of a table refuses a login on any node.
func isRefused(c *sourcesync.Coordinator, table, login string) bool {
	return len(c.RefusedNodes(table, login)) > 0
}
