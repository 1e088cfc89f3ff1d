package reader_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"postraft/dict/internal/database/memory"
	"postraft/dict/internal/database/reader"
)

// sampleText occurs in each query for the first rows of a table, and in no other statement.
const sampleText = "first_rows"

// TestSample_Idle ensures that an idle site gets a few challenges each quarter of an hour, and that the copies share the rows for them.
func TestSample_Idle(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(100)
		s.files = map[string]string{"aliases": aliasQuery, "boxes": mailboxQuery}
		s.fill()
		if samples := s.server.TakeUsage().Count(sampleText); samples != 4 {
			s.Errorf("the four tables have been sampled %d times", samples)
		}

		for range 31 {
			time.Sleep(time.Minute)
			s.round()
		}
		usage := s.server.TakeUsage()
		if samples, lookups := usage.Count(sampleText), usage.Count(lookupText); samples != 8 || lookups < 60 || lookups > 200 {
			s.Errorf("half an hour has had %d samples and %d lookups", samples, lookups)
		}
	})
}

// TestSample_Secrets ensures that a column which a copy returns as a secret is never read.
func TestSample_Secrets(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "secrets": mailboxQuery + "\nsecret_values = yes"}
		s.fill()
		for _, query := range s.server.TakeUsage().Queries {
			if strings.Contains(query, "maildir") && !strings.Contains(query, lookupText) {
				s.Errorf("the reader has run %s", query)
			}
		}
	})
}

// TestSample_LosesConnection ensures that a table whose sample breaks the connection does not keep a copy from being filled.
func TestSample_LosesConnection(t *testing.T) {
	simulate(t, func(s *site) {
		s.files["aliases"] = aliasQuery
		s.server.Intercept(func(_ context.Context, query string) error {
			if query == "SHOW COLUMNS" {
				return memory.ErrConnectionLost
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
