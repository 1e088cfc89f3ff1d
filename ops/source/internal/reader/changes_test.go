package reader_test

// These tests change the database in ways that a copy could overlook.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/reader"
)

// TestCopies_SwappedColumns ensures that a row counts as changed if two of its columns exchange their values.
func TestCopies_SwappedColumns(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["boxes"] = "query = SELECT CONCAT(domain, '/', maildir) FROM mailbox WHERE address = '%s'"
		s.server.Put("mailbox", "eve@example.com left right")
		s.fill()
		s.server.Put("mailbox", "eve@example.com right left")
		s.round()
		s.want("boxes", "eve@example.com", "right/left")
	})
}

// TestCopies_CommonRowChangesAndReturns is TestCopies_RowsChangeAndReturn with a row that affects every key.
func TestCopies_CommonRowChangesAndReturns(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(100)
		s.server.Put("domain", "open 1")
		s.files["boxes"] = "query = SELECT maildir FROM mailbox, domain WHERE address = '%s' AND name = 'open' AND active = 1"
		s.request.Effort = reader.OnRequest
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, "'box") {
				s.server.Put("domain", "open 0")
				time.Sleep(20 * time.Millisecond)
			}
			return nil
		})
		s.round()

		s.server.Intercept(nil)
		s.server.Put("domain", "open 1")
		s.request.Effort = reader.WhatIsDue
		s.fill()
		for i := range 100 {
			s.want("boxes", fmt.Sprintf("box%d@example.com", i), fmt.Sprintf("box%d/", i))
		}
	})
}

// TestCopies_ChangedCollation ensures that all keys are asked again soon after a column has got another collation, which no row shows.
func TestCopies_ChangedCollation(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		lookupsAfterMinute := func() int {
			s.server.TakeUsage()
			time.Sleep(time.Minute)
			s.fill()
			return s.server.TakeUsage().Count("'info@example.com'")
		}
		s.server.SetCollation("mailbox", "utf8mb4_general_ci")
		if lookups := lookupsAfterMinute(); lookups != 0 {
			s.Errorf("the change of another table has caused %d lookups", lookups)
		}
		s.server.SetCollation("alias", "utf8mb4_general_ci")
		if lookups := lookupsAfterMinute(); lookups != 1 {
			s.Errorf("the key has been asked %d times", lookups)
		}
	})
}

// A driverWithEncoding is a database whose lookups have a default encoding from Postfix 3.8 on, as those in PostgreSQL do.
type driverWithEncoding struct {
	conn.Driver
}

func (d driverWithEncoding) Traits() conn.Traits {
	traits := d.Driver.Traits()
	traits.DefaultEncoding = "UTF8"
	traits.EncodingSince = 8
	return traits
}

// TestCopies_ChangedEncoding ensures that a key outside ASCII is asked again, in a new session, when another version of Postfix changes the
// encoding. The stored copy must be enough to tell that, because the agent usually restarts during an upgrade.
func TestCopies_ChangedEncoding(t *testing.T) {
	simulate(t, func(s *site) {
		version := "3.6.4"
		s.adjust = func(table *reader.Table) {
			table.Driver = driverWithEncoding{Driver: s.database}
			table.File = table.File.ForPostfix(func() string { return version })
		}
		s.files["aliases"] = aliasQuery
		s.server.Put("alias", "jörg@example.com ann@example.com")
		s.fill()
		wantRefills := func(newVersion string, want int) {
			s.Helper()
			s.server.TakeUsage()
			version = newVersion
			time.Sleep(time.Minute)
			s.fill()
			usage := s.server.TakeUsage()
			if lookups := usage.Count("'jörg@example.com'"); lookups != want || usage.Logins != want {
				s.Errorf("Postfix %s has caused %d lookups of the key and %d logins, want %d", version, lookups, usage.Logins, want)
			}
			if lookups := usage.Count("'info@example.com'"); lookups != 0 {
				s.Errorf("Postfix %s has caused %d lookups of a key in ASCII", version, lookups)
			}
		}
		wantRefills("3.7.11", 0)
		wantRefills("3.8.0", 1)
		wantRefills("3.11.7", 0)

		s.reader = &reader.Reader{}
		wantRefills("3.11.7", 0)
		s.reader = &reader.Reader{}
		wantRefills("3.7.11", 1)
	})
}

// TestCopies_CancelledRound ensures that the change which a cancelled round has seen reaches the copy with the next one.
func TestCopies_CancelledRound(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "boxes": mailboxQuery}
		s.fill()
		s.server.Put("alias", "new@example.com ann@example.com")
		s.server.Put("mailbox", "eve@example.com example.com eve/")

		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, "'eve@example.com'") {
				cancel()
			}
			return nil
		})
		request := s.request
		request.Tables = []reader.Table{s.table("aliases"), s.table("boxes")}
		for _, outcome := range s.reader.Read(ctx, request).Outcomes {
			if outcome.Err == nil {
				s.Errorf("a cancelled round has the outcome %+v", outcome)
			}
		}

		s.round()
		s.want("aliases", "new@example.com", "ann@example.com")
		s.want("boxes", "eve@example.com", "eve/")
	})
}

// TestCopies_FailedLookup ensures that a lookup which fails is not taken for "not found", and is repeated although no row changes again.
func TestCopies_FailedLookup(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		s.server.Put("alias", "new@example.com ann@example.com")
		s.server.Delay("'new@example.com'", time.Minute)
		if outcome := s.try().of["aliases"]; outcome.Err == nil || outcome.Update != nil {
			s.Errorf("the outcome is %+v", outcome)
		}
		s.server.Intercept(nil)
		s.round()
		s.want("aliases", "new@example.com", "ann@example.com")
	})
}

// TestCopies_SharedTableHasAllColumns ensures that two copies which use other columns of one table each notice their own change.
func TestCopies_SharedTableHasAllColumns(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{
			"directories": "query = SELECT maildir FROM mailbox WHERE address = '%s'",
			"domains":     "query = SELECT domain FROM mailbox WHERE address = '%s'",
		}
		s.fill()
		s.server.Put("mailbox", "ann@example.com example.com moved/")
		s.round()
		s.want("directories", "ann@example.com", "moved/")
		s.server.Put("mailbox", "ann@example.com example.org moved/")
		s.round()
		s.want("domains", "ann@example.com", "example.org")
	})
}

// TestCopies_UnreadableDomainTable ensures that a copy gives no answer if a table in the setting "domain" has given no verdict.
func TestCopies_UnreadableDomainTable(t *testing.T) {
	simulate(t, func(s *site) {
		s.request.Find = func(context.Context, string, []string) ([]string, error) { return nil, errors.New("permission denied") }
		s.files = map[string]string{"copy": "domain = hash:/net\n" + aliasQuery, "source": "domain = hash:/net\n" + aliasDump}
		result := s.round()
		s.want("copy", "info@example.com", noAnswer)

		// A source keeps the entry, because its loss would bounce mail.
		s.want("source", "info@example.com", "ann@example.com")
		if notices := result.of["source"].Reading.Notices; len(notices) != 1 {
			s.Errorf("the notices are %q", notices)
		}
	})
}

// TestRound_FormatsFoldedKey ensures that result_format gets the key in lower case, as in Postfix, however the row spells it.
func TestRound_FormatsFoldedKey(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("alias", "Eve@Example.COM Ann@example.net")
		const format = "result_format = %u+%U@%D\n"
		s.files = map[string]string{"source": format + aliasDump, "copy": format + aliasQuery}
		s.fill()
		for name := range s.files {
			s.want(name, "eve@example.com", "Ann+eve@example.com")
		}
	})
}

// TestRound_ExpansionLimitIsInclusive ensures that a key with exactly as many values as the limit has its answer, and causes no notice.
func TestRound_ExpansionLimitIsInclusive(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("alias", "Info@example.com bob@example.net")
		s.files = map[string]string{"source": "expansion_limit = 2\n" + aliasDump, "copy": "expansion_limit = 2\n" + aliasQuery}
		if notices := s.round().of["source"].Reading.Notices; len(notices) > 0 {
			s.Errorf("the notices are %q", notices)
		}
		s.want("copy", "info@example.com", "ann@example.com,bob@example.net")
	})
}

// TestCopies_NewPlanAfterFailure ensures that a copy whose rows could not be listed asks the catalog again, because a column may be gone.
func TestCopies_NewPlanAfterFailure(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.fill()
		s.server.Intercept(failing("`alias`", errors.New("unknown column")))
		s.try()
		s.server.Intercept(nil)
		s.server.TakeUsage()
		s.round()
		usage := s.server.TakeUsage()
		if forPlan := usage.Count("DESCRIBE alias") - usage.Count(sampleText); forPlan != 1 { // A sample asks the catalog too.
			s.Errorf("the queries are %q", usage.Queries)
		}
	})
}

// TestRound_HourlyLimitOnRequest ensures that a requested round does not use up the statements that Postfix needs either.
func TestRound_HourlyLimitOnRequest(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(500)
		s.files["copy"] = mailboxQuery
		s.server.LimitStatements(3600)
		s.round()
		s.server.TakeUsage()
		s.request.Effort = reader.OnRequest
		s.round()
		if lookups := s.server.TakeUsage().Count(lookupText); lookups > 100 {
			s.Errorf("the round has made %d lookups", lookups)
		}
	})
}

// TestCopies_EditedDomainFile ensures that a copy follows a file in the setting "domain", although neither its query nor a row changes.
func TestCopies_EditedDomainFile(t *testing.T) {
	simulate(t, func(s *site) {
		path := filepath.Join(s.TempDir(), "domains")
		s.files["boxes"] = "domain = " + path + "\n" + mailboxQuery
		listOnly := func(domain string) {
			if err := os.WriteFile(path, []byte(domain+"\n"), 0o600); err != nil {
				s.Fatal(err)
			}
			if err := os.Chmod(path, 0o644); err != nil { // The reader refuses a private file, which the umask may have made it.
				s.Fatal(err)
			}
		}
		listOnly("example.com")
		s.fill()
		s.want("boxes", "bob@example.net", notFound)

		listOnly("example.net")
		s.round()
		s.want("boxes", "bob@example.net", "bob/")
		s.want("boxes", "ann@example.com", notFound)
	})
}
