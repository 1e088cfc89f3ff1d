package reader_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"postraft/ops/source/internal/memdb"
	"postraft/ops/source/internal/reader"
)

// sampleText occurs in each query for the first rows of a table, and in no other statement.
const sampleText = "first_rows"

// TestSample_Idle ensures that an idle site gets a few challenges each quarter of an hour.
func TestSample_Idle(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(100)
		s.files = map[string]string{"aliases": aliasQuery, "boxes": mailboxQuery}
		s.fill()
		if samples := s.server.TakeUsage().Count(sampleText); samples != 3 {
			s.Errorf("the three tables of the queries have been sampled %d times", samples)
		}

		for range 31 {
			time.Sleep(time.Minute)
			s.round()
		}
		usage := s.server.TakeUsage()
		if samples, lookups := usage.Count(sampleText), usage.Count(lookupText); samples != 6 || lookups < 60 || lookups > 200 {
			s.Errorf("half an hour has had %d samples and %d lookups", samples, lookups)
		}
	})
}

// TestSample_OnlyNamedColumns ensures that the reader neither reads nor sends a value that the query does not name, or that is a secret setting.
func TestSample_OnlyNamedColumns(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("mailbox", "eve@example.com example.com private@example.net")
		s.server.Put("twin", "private.example private.example")
		s.server.Put("domain", "smtp_password private")
		s.files["boxes"] = "query = SELECT active FROM mailbox, domain WHERE address = '%s' AND name = 'maildir twin base'"
		s.fill()
		usage := s.server.TakeUsage()
		for _, text := range []string{"private", "`maildir`", "`twin`"} {
			if usage.Count(text) > 0 {
				s.Errorf("the server has got %s in one of %q", text, usage.Queries)
			}
		}
	})
}

// TestSample_OnlyNamedTables ensures that the reader does not read a table because the query has a column of that name.
func TestSample_OnlyNamedTables(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("domain", "private.example 1")
		s.files = map[string]string{"domains": "query = SELECT 1 FROM mailbox, twin WHERE domain = name AND address = '%s'"}
		s.fill()
		usage := s.server.TakeUsage()
		if usage.Count("private") > 0 || usage.Count("`mail`.`domain`") > 0 || usage.Count(sampleText) != 2 {
			s.Errorf("the server has got %q", usage.Queries)
		}
	})
}

// TestSample_SlowTable ensures that a slow sample is aborted, and that no other query shares its transaction, and so its locks.
func TestSample_SlowTable(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["boxes"] = mailboxQuery
		s.server.Delay(sampleText, 8*time.Second)
		s.fill()
		if longest := s.server.TakeUsage().LongestTransaction; longest > time.Second {
			s.Errorf("a transaction has taken %v", longest)
		}
		s.want("boxes", "ann@example.com", "ann/")
	})
}

// TestSample_Secrets ensures that a column which a copy returns as a secret is never read.
func TestSample_Secrets(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "secrets": mailboxQuery + "\nsecret_values = yes"}
		s.fill()
		for _, query := range s.server.TakeUsage().Queries {
			if strings.Contains(query, "`maildir`") {
				s.Errorf("the reader has run %s", query)
			}
		}
	})
}

// TestSample_SecretsOfOtherCopy ensures that a column which one copy returns as a secret, by name or with "*", is in no sample of another.
func TestSample_SecretsOfOtherCopy(t *testing.T) {
	for _, returned := range []string{"maildir", "MailDir", "*", "mailbox.*"} {
		simulate(t, func(s *site) {
			s.files["boxes"] = mailboxQuery
			s.files["secrets"] = "query = SELECT " + returned + " FROM mailbox WHERE address = '%s'\nsecret_values = yes"
			s.try()
			for _, query := range s.server.TakeUsage().Queries {
				if strings.Contains(query, sampleText) && strings.Contains(query, "`maildir`") {
					s.Errorf("beside a secret SELECT %s, the reader has run %s", returned, query)
				}
			}
		})
	}
}

// TestSample_LosesConnection ensures that a table whose sample breaks the connection does not keep a copy from being filled.
func TestSample_LosesConnection(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, sampleText) {
				return memdb.ErrConnectionLost
			}
			return nil
		})
		s.try()
		time.Sleep(2 * time.Second)
		s.fill()
		s.want("aliases", "info@example.com", "ann@example.com")
	})
}

// TestSample_WrongAnalysis ensures that a copy infers nothing if its plan is that of another query, which lacks the compared column.
func TestSample_WrongAnalysis(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "other": "query = SELECT 1 FROM domain WHERE name = '%s'"}
		wrongShape := s.table("other").Query.Shape
		delete(s.files, "other")
		s.adjust = func(table *reader.Table) { table.Query.Shape = wrongShape }
		s.fill()
		if got := s.answer("aliases", "sales@example.net"); got == notFound {
			s.Error("the copy denies an alias")
		}
		s.want("aliases", "zoe@example.net", noAnswer)
	})
}
