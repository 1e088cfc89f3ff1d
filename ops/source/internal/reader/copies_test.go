package reader_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/reader"
)

// lookupText occurs in each lookup of the tests' queries, and in no other statement.
const lookupText = " WHERE "

// TestCopies_FollowChanges ensures that a change in any table of a query reaches its copy with the next round.
func TestCopies_FollowChanges(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"boxes": mailboxQuery, "twins": twinQuery}
		s.fill()
		s.want("boxes", "ann@example.com", "ann/")
		s.want("boxes", "nobody@example.com", notFound)
		s.want("twins", "info@old.example", "ann@example.com")

		s.server.Put("domain", "EXAMPLE.com 0")
		s.server.Delete("domain", "example.com")
		s.round()
		s.want("boxes", "ann@example.com", notFound)
		s.want("boxes", "bob@example.net", "bob/")

		s.server.Put("domain", "EXAMPLE.com 1")
		s.server.Put("twin", "old.example example.net")
		s.round()
		s.want("boxes", "ann@example.com", "ann/")
		s.want("twins", "info@old.example", notFound)
		s.want("twins", "sales@old.example", "bob@example.net")
	})
}

// TestCopies_IdleRound ensures that a round without a change lists each table once, and neither looks a key up nor updates a copy.
func TestCopies_IdleRound(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "boxes": mailboxQuery, "twins": twinQuery, "source": aliasDump}
		s.fill()
		s.server.TakeUsage()
		time.Sleep(2 * time.Second)
		for name, outcome := range s.round().of {
			if outcome.Update != nil {
				s.Errorf("%s is updated", name)
			}
		}
		if queries := s.server.TakeUsage().Queries; len(queries) != 5 {
			s.Errorf("the queries are %q", queries)
		}
	})
}

// TestCopies_NewReaderContinues ensures that another node asks almost nothing about a copy that is up to date.
func TestCopies_NewReaderContinues(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(100)
		s.files["boxes"] = mailboxQuery
		s.fill()
		s.server.TakeUsage()
		s.reader = &reader.Reader{}
		s.round()
		if lookups := s.server.TakeUsage().Count(lookupText); lookups > 1 {
			s.Errorf("the new reader has made %d lookups", lookups)
		}
	})
}

// TestCopies_EditedCopy ensures that an answer which somebody has withdrawn is asked again, although the rows are as before.
func TestCopies_EditedCopy(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		s.stored["aliases"]["info@example.com"] = copytable.WithdrawnValue
		s.want("aliases", "info@example.com", noAnswer)
		s.adjust = func(table *reader.Table) { table.IsEdited = true }
		s.round()
		s.want("aliases", "info@example.com", "ann@example.com")
	})
}

// TestCopies_ReportedKey ensures that a key which a relay has reported is looked up in the next round.
func TestCopies_ReportedKey(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		s.server.TakeUsage()
		s.adjust = func(table *reader.Table) { table.Reported = []string{"info@example.com"} }
		s.round()
		if s.server.TakeUsage().Count("'info@example.com'") == 0 {
			s.Error("the key has not been looked up")
		}
	})
}

// TestCopies_NewQuery ensures that a copy starts again for another query, and drops its values once they turn out to be passwords.
func TestCopies_NewQuery(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["copy"] = aliasQuery
		s.fill()
		s.files["copy"] = mailboxQuery
		s.fill()
		s.want("copy", "info@example.com", notFound)
		s.want("copy", "ann@example.com", "ann/")

		s.adjust = func(table *reader.Table) { table.Query.HasSecretValues = true }
		s.round()
		s.want("copy", "ann@example.com", noAnswer)
		if stored := fmt.Sprint(s.stored["copy"]); strings.Contains(stored, "ann/") {
			s.Errorf("the copy still has a value: %s", stored)
		}
	})
}

// TestCopies_Renewal ensures that each answer is asked again within a day, and that the outcome says how old an answer can be.
func TestCopies_Renewal(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		s.server.TakeUsage()
		var oldest time.Time
		for range 25 {
			time.Sleep(time.Hour)
			oldest = s.round().of["aliases"].OldestAnswer
		}
		if count := s.server.TakeUsage().Count("'sales@example.net'"); count < 1 || count > 2 {
			s.Errorf("a key was looked up %d times in 25 hours", count)
		}
		if age := time.Since(oldest); age != 24*time.Hour {
			s.Errorf("the oldest answer has the age %v", age)
		}
	})
}

// TestCopies_LargeTable ensures that a large table is left out of most rounds, and is read after a pause, on request, or after a change of a
// small table.
func TestCopies_LargeTable(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(5001)
		s.files["boxes"] = mailboxQuery
		s.server.Delay("`mailbox`", 50*time.Millisecond)
		s.fill()
		s.request.Effort = reader.AllTables
		s.round() // This one knows that the table is large, and measures it.

		triggers := map[string]func(){
			"pause":   func() { time.Sleep(20 * time.Second) },
			"request": func() { s.request.Effort = reader.AllTables },
			"change":  func() { s.server.Put("domain", "example.org 1") },
		}
		for name, trigger := range triggers {
			s.request.Effort = reader.WhatIsDue
			s.server.Put("mailbox", name+"@example.com example.com new/")
			time.Sleep(2 * time.Second)
			s.round()
			s.want("boxes", name+"@example.com", notFound)
			trigger()
			s.round()
			s.want("boxes", name+"@example.com", "new/")
		}

		// A copy with another interval has missed the round that saw the change.
		s.request.Effort = reader.WhatIsDue
		s.files["domains"] = "query = SELECT 1 FROM domain WHERE name = '%s' AND active = 1"
		s.server.Put("domain", "example.net 0")
		s.round("domains")
		s.round("boxes")
		s.want("boxes", "bob@example.net", notFound)
	})
}

// TestCopies_NamesOfSources ensures that a copy looks up the addresses of the database's sources, also of those that a round leaves out.
func TestCopies_NamesOfSources(t *testing.T) {
	simulate(t, func(s *site) {
		// A pattern makes the copy answer only the keys that it has looked up.
		s.files = map[string]string{"copy": "query = SELECT goto FROM alias WHERE address LIKE '%s%%'", "boxes": mailboxDump}
		s.fill()
		s.server.Put("mailbox", "eve@example.org example.org eve/")
		s.want("copy", "eve@example.org", noAnswer)
		entries := s.round().of["boxes"].Reading
		s.want("copy", "eve@example.org", notFound)

		s.reader = &reader.Reader{}
		s.request.UnreadSources = map[string]dict.Content{"boxes": entries}
		s.round("copy")
		s.want("copy", "eve@example.org", notFound)
	})
}

// TestCopies_Budget ensures that a round ends its lookups after about a second, and that each copy gets a share of them.
func TestCopies_Budget(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(2000)
		s.files = map[string]string{"first": mailboxQuery, "second": "result_format = %s.\n" + mailboxQuery}
		s.server.Delay(lookupText, time.Millisecond)
		result := s.round()
		for name, outcome := range result.of {
			if asked := outcome.Update.Probes - outcome.Update.Pending; asked < 400 || asked > 600 || outcome.Update.IsFinished {
				s.Errorf("%s has made %d lookups", name, asked)
			}
		}

		s.request.Effort = reader.OnRequest
		for name, outcome := range s.round().of {
			if !outcome.Update.IsFinished {
				s.Errorf("a requested round has not finished %s", name)
			}
		}
	})
}

// TestCopies_ShortTransactions ensures that no transaction lasts half a second, however long the lookups take, and even while the reader is
// waiting for something else.
func TestCopies_ShortTransactions(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(1000)
		s.files = map[string]string{"boxes": "domain = hash:/all\n" + mailboxQuery, "source": "domain = hash:/all\n" + mailboxDump}
		s.server.Delay(lookupText, 3*time.Millisecond)
		s.request.Effort = reader.OnRequest
		s.request.Find = func(_ context.Context, _ string, keys []string) ([]string, error) {
			time.Sleep(2 * time.Second)
			return keys, nil
		}
		s.fill()
		s.want("boxes", "box999@example.com", "box999/")
		if longest := s.server.TakeUsage().LongestTransaction; longest > 500*time.Millisecond {
			s.Errorf("a transaction has lasted %v", longest)
		}
	})
}

// TestCopies_RowsChangeAndReturn ensures that a copy keeps no answer from rows that differed only between two rounds, and that it is filled
// although they do.
func TestCopies_RowsChangeAndReturn(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(300)
		s.files["boxes"] = mailboxQuery
		s.request.Effort = reader.OnRequest
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, lookupText) {
				s.server.Delete("mailbox", "box1") // That is a third of them.
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		})
		if update := s.round().of["boxes"].Update; update.IsFinished || update.Pending == 0 {
			s.Errorf("the update has %d pending lookups", update.Pending)
		}
		s.want("boxes", "box299@example.com", "box299/")

		s.server.Intercept(nil)
		s.addMailboxes(300)
		s.request.Effort = reader.WhatIsDue
		s.fill()
		for i := range 300 {
			s.want("boxes", fmt.Sprintf("box%d@example.com", i), fmt.Sprintf("box%d/", i))
		}
	})
}

// TestCopies_ErrorNamesNoKey ensures that the error of a lookup can be logged.
func TestCopies_ErrorNamesNoKey(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.server.Intercept(failing("'info@example.com'", errors.New("deadlock near 'info@example.com'")))
		if err := s.try().of["aliases"].Err; err == nil || strings.Contains(err.Error(), "info@") {
			s.Errorf("the error is %v", err)
		}
	})
}

// TestCopies_QuotesKeys ensures that a key from the database cannot end the literal of its query.
func TestCopies_QuotesKeys(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("alias", "o'hara@example.com ann@example.com", `back\slash@example.com ann@example.com`)
		s.files["aliases"] = aliasQuery
		s.fill()
		usage := s.server.TakeUsage()
		if usage.Count("'o''hara@example.com'") == 0 || usage.Count("o'hara") > 0 || usage.Count(`\`) > 0 {
			s.Errorf("the queries are %q", usage.Queries)
		}
		s.want("aliases", `back\slash@example.com`, noAnswer)
	})
}

// TestCopies_UnrelatedChange ensures that a change which does not concern a copy causes only one reading of its large table.
func TestCopies_UnrelatedChange(t *testing.T) {
	simulate(t, func(s *site) {
		const listing = "`alias`"
		rows := make([]string, 5001)
		for i := range rows {
			rows[i] = "list@example.com x@example.net" // With a single key, the fill is short.
		}
		s.server.Put("alias", rows...)
		s.files = map[string]string{"copy": aliasQuery, "source": mailboxDump}
		s.server.Delay(listing, 100*time.Millisecond)
		s.fill()

		s.server.TakeUsage()
		s.server.Put("mailbox", "eve@example.com example.com eve/")
		for range 3 {
			s.round()
		}
		if listings := s.server.TakeUsage().Count(listing); listings != 1 {
			s.Errorf("the large table was listed %d times", listings)
		}
	})
}
