package sourcesync_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/ops/tables"
)

// TestCopy_RemovalGuard ensures that a copy keeps its answers when its table comes back empty, until the operator forces a sync.
func TestCopy_RemovalGuard(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()

		s.server.Delete("alias", "alias39")
		s.within(3*time.Second, "copy", "alias39@example.com", notFound)

		s.server.Delete("alias", "")
		s.awaitStale("copy")
		time.Sleep(time.Minute)
		s.want("copy", "alias1@example.com", "box1@example.com")

		s.syncNow("copy", tables.ImportOptions{Force: true})
		s.want("copy", "alias1@example.com", notFound)
		s.awaitNoneStale()
	})
}

// TestCopy_HeldCopyWithdrawsChangedKeys ensures that a copy which stays behind gives no answer for a key that has since changed, in its own
// table or in another one of the database.
func TestCopy_HeldCopyWithdrawsChangedKeys(t *testing.T) {
	holds := map[string]func(s *site){
		"removal guard": func(s *site) { s.server.Delete("alias", "alias") },
		"failing query": func(s *site) {
			s.server.Intercept(func(_ context.Context, query string) error {
				if strings.Contains(query, "`alias`") {
					return errors.New("permission denied")
				}
				return nil
			})
		},
	}
	for _, hold := range holds {
		for _, file := range []string{mailboxDump, mailboxQuery} {
			simulateDatabase(t, 1, func(s *site) {
				s.define("boxes", "db1", file)
				s.define("copy", "db1", aliasQuery)
				s.startAll()
				s.awaitNoneStale()
				hold(s)
				s.awaitStale("copy")
				time.Sleep(time.Minute)

				s.server.Put("mailbox", "eve@example.com example.com eve/")
				s.within(3*time.Second, "boxes", "eve@example.com", "eve/")
				s.want("copy", "eve@example.com", noAnswer)
				s.want("copy", "alias1@example.com", "box1@example.com")
			})
		}
	}
}

// TestCopy_LaggingReplica ensures that neither a source nor a copy loses what a replica has not received, and that both follow the first
// host again.
func TestCopy_LaggingReplica(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1 db2", aliasQuery)
		s.define("source", "db1 db2", aliasDump)
		s.server.Put("alias", "recent@example.com ann@example.com")
		s.startAll()
		s.awaitNoneStale()

		s.server.Stop()
		s.replica.Put("alias", "alias1@example.com moved@example.net")
		s.awaitStale("copy", "source")
		time.Sleep(10 * time.Second)
		s.want("source", "recent@example.com", "ann@example.com")
		s.want("source", "alias1@example.com", "moved@example.net")
		s.want("copy", "recent@example.com", "ann@example.com")
		s.want("copy", "alias1@example.com", noAnswer)

		s.server.Delete("alias", "recent")
		s.server.Start()
		s.awaitNoneStale()
		for name := range s.tables {
			s.want(name, "recent@example.com", notFound)
			s.want(name, "alias1@example.com", "box1@example.com")
		}
	})
}

// TestCopy_EditedCopyIsRefreshed ensures that an answer which a relay has withheld returns with the next sync, although no row has changed.
func TestCopy_EditedCopyIsRefreshed(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(time.Second / 2) // The next sync is then not imminent.

		if err := s.agent(s.Leader()).coordinator.WithholdAnswers(s.Context(), "copy", []string{"alias1@example.com"}); err != nil {
			s.Fatal(err)
		}
		s.want("copy", "alias1@example.com", noAnswer)
		s.within(3*time.Second, "copy", "alias1@example.com", "box1@example.com")
	})
}

// TestCopy_ReportSurvivesOutage ensures that the reader looks up a key that a relay has reported, even if its next sync fails.
func TestCopy_ReportSurvivesOutage(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		s.server.Stop()
		if _, err := s.agent(s.Leader()).coordinator.ReportToReader(s.Context(), "copy", []string{"alias1@example.com"}); err != nil {
			s.Fatal(err)
		}
		s.awaitStale("copy")
		s.server.TakeUsage()
		s.server.Start()
		s.awaitNoneStale()
		if s.server.TakeUsage().Count("'alias1@example.com'") == 0 {
			s.Error("the key has not been looked up")
		}
	})
}

// TestCopy_ReportIsUrgent ensures that the reader tests a reported key at once, however long its interval is.
func TestCopy_ReportIsUrgent(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.setInterval("copy", time.Hour)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(time.Minute)
		s.server.TakeUsage()
		if _, err := s.agent(s.Leader()).coordinator.ReportToReader(s.Context(), "copy", []string{"hidden@example.com"}); err != nil {
			s.Fatal(err)
		}
		time.Sleep(time.Second)
		if s.server.TakeUsage().Count("'hidden@example.com'") == 0 {
			s.Error("the key has not been looked up")
		}
	})
}

// TestCopy_NewQuery ensures that a copy keeps answering for its previous query until the new one has been asked for all keys.
func TestCopy_NewQuery(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()

		previous := s.tables["copy"]
		s.server.Delay(" WHERE ", 200*time.Millisecond)
		s.define("copy", "db1", "result_format = %u\n"+aliasQuery)
		s.reload()
		start := time.Now()
		for s.check("copy", "alias1@example.com", "box1") != nil {
			got := s.lookUp(previous, "alias1@example.com")
			isReplaced := s.check("copy", "alias1@example.com", "box1") == nil // That may have happened since the last check.
			if !isReplaced && (got != "box1@example.com" || time.Since(start) > 5*time.Minute) {
				s.Fatalf("after %v, the previous query has %s", time.Since(start), got)
			}
			time.Sleep(100 * time.Millisecond)
		}
		for _, user := range []string{"0", "7", "19", "26", "39"} {
			s.want("copy", "alias"+user+"@example.com", "box"+user)
		}
	})
}

// TestCopy_LaggingCopyWithdrawsItsOwnChanges ensures that a copy which is held for a lagging replica gives no outdated answer, even if no
// source reports the change.
func TestCopy_LaggingCopyWithdrawsItsOwnChanges(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1 db2", aliasQuery)
		s.server.Put("alias", "recent@example.com ann@example.com")
		s.startAll()
		s.awaitNoneStale()
		s.server.Stop()
		s.awaitStale("copy")

		s.replica.Put("alias", "alias1@example.com moved@example.net", "new@example.com ann@example.com")
		s.within(5*time.Second, "copy", "alias1@example.com", noAnswer)
		s.want("copy", "new@example.com", noAnswer)
		s.want("copy", "recent@example.com", "ann@example.com")
	})
}

// TestCopy_AdditionsDuringLoss ensures that a copy still gains answers while another table is refused, and loses them again afterwards.
func TestCopy_AdditionsDuringLoss(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("boxes", "db1", mailboxDump)
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		s.server.Delete("mailbox", "box")
		s.awaitStale("boxes")
		s.server.Put("alias", "new@example.com ann@example.com")
		s.within(3*time.Second, "copy", "new@example.com", "ann@example.com")

		for i := range 40 {
			s.server.Put("mailbox", fmt.Sprintf("box%d@example.com example.com box%[1]d/", i))
		}
		s.awaitNoneStale()
		s.server.Delete("alias", "new@")
		s.within(3*time.Second, "copy", "new@example.com", notFound)
	})
}

// TestCopy_DryRun ensures that a dry run changes and withdraws nothing, and that the next sync still makes the update.
func TestCopy_DryRun(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.setInterval("copy", time.Minute)
		s.startAll()
		s.awaitNoneStale()
		s.server.Put("alias", "alias1@example.com moved@example.net")
		s.syncNow("copy", tables.ImportOptions{DryRun: true})
		s.want("copy", "alias1@example.com", "box1@example.com")
		s.within(61*time.Second, "copy", "alias1@example.com", "moved@example.net")
	})
}

// TestCopy_LongerInterval ensures that a copy with a long interval gives no answer for a key that has meanwhile changed in another table.
func TestCopy_LongerInterval(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("boxes", "db1", mailboxDump)
		s.define("copy", "db1", aliasQuery)
		s.setInterval("copy", time.Hour)
		s.startAll()
		s.awaitNoneStale()
		s.want("copy", "eve@example.com", notFound)
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		s.server.Put("alias", "eve@example.com ann@example.com")
		s.within(3*time.Second, "boxes", "eve@example.com", "eve/")
		if got := s.lookUp(s.tables["copy"], "eve@example.com"); got == notFound {
			s.Error("the copy still denies the alias")
		}
	})
}

// TestCommit_LossBesideCopy ensures that a source is refused for its loss, even if a copy changes in the same batch.
func TestCommit_LossBesideCopy(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("boxes", "db1", mailboxDump)
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(time.Second / 2) // The next sync then sees both changes.

		s.server.Delete("mailbox", "box")
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		s.server.Put("alias", "new@example.com eve@example.com")
		s.within(3*time.Second, "copy", "new@example.com", "eve@example.com")
		s.want("boxes", "box1@example.com", "box1/")
	})
}

// TestCommit_OlderBatch ensures that a batch does not undo what a relay has withheld since it read the database, in whichever of its tables.
func TestCommit_OlderBatch(t *testing.T) {
	for _, name := range []string{"first", "second"} {
		simulateDatabase(t, 1, func(s *site) {
			s.define("first", "db1", aliasQuery)
			s.define("second", "db1", "expansion_limit = 9\n"+aliasQuery)
			s.startAll()
			s.awaitNoneStale()
			time.Sleep(time.Second / 2)

			// The batch that finds the new alias is still looking it up when another one changes.
			const lookup = "'new@example.com'"
			s.server.Delay(lookup, 100*time.Millisecond)
			s.server.TakeUsage()
			s.server.Put("alias", "new@example.com ann@example.com")
			for s.server.TakeUsage().Count(lookup) == 0 {
				time.Sleep(10 * time.Millisecond)
			}
			s.server.Put("alias", "alias1@example.com moved@example.net")
			if err := s.agent(s.Leader()).coordinator.WithholdAnswers(s.Context(), name, []string{"alias1@example.com"}); err != nil {
				s.Fatal(err)
			}

			for range 100 {
				if got := s.lookUp(s.tables[name], "alias1@example.com"); got == "box1@example.com" {
					s.Fatalf("%s has the outdated answer again", name)
				}
				time.Sleep(20 * time.Millisecond)
			}
			s.within(3*time.Second, name, "alias1@example.com", "moved@example.net")
		})
	}
}

// TestCopy_ExpectedLoss ensures that a copy counts as emptied even if a batch has time to look up only a few of the lost keys.
func TestCopy_ExpectedLoss(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("boxes", "db1", "query = SELECT maildir FROM mailbox WHERE address = '%s' AND domain = 'example.com'")
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()

		s.server.Delay("address = 'box", 200*time.Millisecond)
		for i := range 40 {
			s.server.Put("mailbox", fmt.Sprintf("box%d@example.com other.example box%[1]d/", i))
		}
		s.awaitStale("boxes")
		time.Sleep(time.Minute)
		for i := range 40 {
			s.want("boxes", fmt.Sprintf("box%d@example.com", i), fmt.Sprintf("box%d/", i))
		}
	})
}
