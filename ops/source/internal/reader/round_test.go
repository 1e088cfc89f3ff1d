package reader_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/memdb"
	"postraft/ops/source/internal/reader"
)

// failing returns an interceptor for which the queries with a text fail.
func failing(text string, err error) memdb.Interceptor {
	return func(_ context.Context, query string) error {
		if strings.Contains(query, text) {
			return err
		}
		return nil
	}
}

// TestRound_OneMoment ensures that the tables of a round do not show a change that is made between their queries.
func TestRound_OneMoment(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasDump, "boxes": mailboxDump, "copy": aliasQuery}
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, "FROM mailbox") {
				s.server.Put("mailbox", "eve@example.com example.com eve/")
				s.server.Put("alias", "eve@example.com eve@example.net")
			}
			return nil
		})
		s.round()
		for name := range s.files {
			s.want(name, "eve@example.com", notFound)
		}
		s.round()
		s.want("boxes", "eve@example.com", "eve/")
		s.want("aliases", "eve@example.com", "eve@example.net")
		s.want("copy", "eve@example.com", "eve@example.net")
		if usage := s.server.TakeUsage(); usage.Logins != 1 || usage.OpenSessions != 1 {
			s.Errorf("two rounds have logged in %d times, and left %d sessions", usage.Logins, usage.OpenSessions)
		}
	})
}

// TestRound_HostsAreNotMixed ensures that all outcomes come from the second host, at whichever query the first one fails.
func TestRound_HostsAreNotMixed(t *testing.T) {
	for _, lastQuery := range []string{"FROM mailbox", "`alias`", "'info@example.com'", "'ann@example.com'"} {
		simulate(t, func(s *site) {
			s.hosts = "db1 db2"
			s.files = map[string]string{"aliases": aliasDump, "boxes": mailboxDump, "copy1": aliasQuery, "copy2": mailboxQuery}
			s.server.Put("alias", "info@example.com only-on-db1")
			s.server.Intercept(failing(lastQuery, memdb.ErrConnectionLost))
			for name, outcome := range s.round().of {
				if outcome.Host != "db2" {
					s.Errorf("failure at %s: %s is from %s", lastQuery, name, outcome.Host)
				}
			}
			s.want("aliases", "info@example.com", "ann@example.com")
			s.want("copy1", "info@example.com", "ann@example.com")
		})
	}
}

// TestRound_DiscardedUpdateIsRepeated ensures that the edits of a failed attempt are made again, although the next host has the same rows.
func TestRound_DiscardedUpdateIsRepeated(t *testing.T) {
	simulate(t, func(s *site) {
		s.hosts = "db1 db2"
		s.files = map[string]string{"copy1": aliasQuery, "copy2": mailboxQuery}
		s.fill()
		for _, host := range []string{"db1", "db2"} {
			s.database.Server(host).Put("alias", "new@example.com ann@example.com")
			s.database.Server(host).Put("mailbox", "eve@example.com example.com eve/")
		}
		s.server.Intercept(failing("'eve@example.com'", memdb.ErrConnectionLost))
		s.round()
		s.want("copy1", "new@example.com", "ann@example.com")
		s.want("copy2", "eve@example.com", "eve/")
	})
}

// TestRound_ErrorOfOneHostIsForgotten ensures that a table which fails on the first host is read from the second with the others.
func TestRound_ErrorOfOneHostIsForgotten(t *testing.T) {
	simulate(t, func(s *site) {
		s.hosts = "db1 db2"
		s.files = map[string]string{"aliases": aliasDump, "boxes": mailboxDump}
		s.server.Intercept(failing("SELECT", errors.New("the tables are being restored")))
		for name, outcome := range s.round().of {
			if outcome.Host != "db2" {
				s.Errorf("%s is from %s", name, outcome.Host)
			}
		}
	})
}

// TestRound_OneTableFails ensures that a query which fails, hangs or breaks the connection affects only its own table.
func TestRound_OneTableFails(t *testing.T) {
	tests := map[string]struct {
		sabotage func(*memdb.Server)
		want     error
	}{
		"error": {
			sabotage: func(server *memdb.Server) { server.Intercept(failing("alias", errors.New("no "+memdb.Password))) },
		},
		"lost connection": {
			sabotage: func(server *memdb.Server) { server.Intercept(failing("alias", memdb.ErrConnectionLost)) },
		},
		"hang": {
			sabotage: func(server *memdb.Server) { server.Delay("alias", time.Hour) },
			want:     dberr.ErrTooSlow,
		},
		"result that is cut short at the limit": {
			sabotage: func(server *memdb.Server) {
				server.Intercept(func(ctx context.Context, query string) error {
					if strings.Contains(query, "alias") {
						<-ctx.Done()
					}
					return nil
				})
			},
			want: dberr.ErrTooSlow,
		},
	}
	for name, test := range tests {
		for _, file := range []string{aliasDump, aliasQuery} {
			simulate(t, func(s *site) {
				s.files = map[string]string{"bad": file, "boxes": mailboxDump, "copy": mailboxQuery}
				test.sabotage(s.server)
				start := time.Now()
				result := s.try()
				err := result.of["bad"].Err
				if err == nil || test.want != nil && !errors.Is(err, test.want) || strings.Contains(err.Error(), memdb.Password) {
					s.Errorf("%s: the table has the error %v", name, err)
				}
				if result.Err != nil || time.Since(start) > s.request.StatementLimit+time.Second {
					s.Errorf("%s: the round has taken %v, with the error %v", name, time.Since(start), result.Err)
				}
				s.want("boxes", "ann@example.com", "ann/")
				s.want("copy", "ann@example.com", "ann/")
			})
		}
	}
}

// TestRound_SharedTableFails ensures that all copies fail whose rows cannot be listed, and that they recover.
func TestRound_SharedTableFails(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasQuery, "twins": twinQuery, "boxes": mailboxQuery}
		s.server.Intercept(failing("`alias`", errors.New("permission denied")))
		result := s.try()
		if result.of["aliases"].Err == nil || result.of["twins"].Err == nil || result.of["boxes"].Err != nil {
			s.Errorf("the outcomes are %+v", result.of)
		}
		s.server.Intercept(nil)
		s.fill()
		s.want("twins", "info@old.example", "ann@example.com")
	})
}

// TestRound_DatabaseIsDown ensures that each table has the error of the database, and no content.
func TestRound_DatabaseIsDown(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasDump, "copy": aliasQuery, "alone": "dump_query = SELECT address, f(goto) FROM alias"}
		s.round()
		s.server.Stop()
		result := s.try()
		for name, outcome := range result.of {
			if !errors.Is(outcome.Err, dberr.ErrUnreachable) || outcome.Reading != nil || outcome.Update != nil {
				s.Errorf("%s: %+v", name, outcome)
			}
		}
		if !errors.Is(result.Err, dberr.ErrUnreachable) {
			s.Errorf("the round has the error %v", result.Err)
		}
		s.server.Start()
		s.round()
	})
}

// TestRound_ReturnsToFirstHost ensures that no round waits for a host that has hung, and that the rounds return to it.
func TestRound_ReturnsToFirstHost(t *testing.T) {
	simulate(t, func(s *site) {
		s.hosts = "db1 db2"
		s.files["aliases"] = aliasDump
		s.request.StatementLimit = 0
		s.server.Delay("SELECT", time.Hour)
		if host := s.round().of["aliases"].Host; host != "db2" {
			s.Fatalf("the first round has read %s", host)
		}

		time.Sleep(30 * time.Second)
		start := time.Now()
		s.round()
		if waited := time.Since(start); waited > 0 {
			s.Errorf("the next round has waited %v", waited)
		}

		s.server.Intercept(nil)
		time.Sleep(time.Minute)
		if host := s.round().of["aliases"].Host; host != "db1" {
			s.Errorf("after a minute, the round has read %s", host)
		}
		if open := s.database.Server("db2").TakeUsage().OpenSessions; open != 0 {
			s.Errorf("db2 still has %d sessions", open)
		}
	})
}

// TestRound_RefusedLogin ensures that a refused login is repeated only after an hour, or on request, and that the error has no password.
func TestRound_RefusedLogin(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasDump, "copy": aliasQuery}
		s.server.SetPassword("another")
		for range 119 {
			err := s.try().Err
			if !errors.Is(err, dberr.ErrLoginRefused) || strings.Contains(err.Error(), memdb.Password) {
				s.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if logins := s.server.TakeUsage().Logins; logins != 2 {
			s.Errorf("there were %d logins in two hours", logins)
		}

		s.server.SetPassword(memdb.Password)
		s.request.Effort = reader.OnRequest
		s.round()
	})
}

// TestRound_LogsInAgain ensures that a connection is replaced after a while, and sooner while a query fails.
func TestRound_LogsInAgain(t *testing.T) {
	for file, want := range map[string]int{mailboxDump: 2, "dump_query = SELECT a, b FROM missing": 15} {
		simulate(t, func(s *site) {
			s.files = map[string]string{"aliases": aliasDump, "other": file}
			for range 30 {
				s.try()
				time.Sleep(time.Minute)
			}
			if logins := s.server.TakeUsage().Logins; logins != want {
				s.Errorf("%s: there were %d logins in half an hour, want %d", file, logins, want)
			}
		})
	}
}

// TestRound_OnlyReads ensures that only a query with Unrestricted access may write.
func TestRound_OnlyReads(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{
			"derived":     "dump_query = SELECT address, note_use(goto) FROM alias",
			"handwritten": "dump_query = SELECT address, note_use(goto) FROM alias",
			"copy":        "query = SELECT note_use(goto) FROM alias WHERE address = '%s'",
		}
		s.adjust = func(table *reader.Table) {
			if table.Name != "derived" {
				table.Access = conn.Unrestricted // This must not apply to a copy.
			}
		}
		result := s.try()
		for _, name := range []string{"derived", "copy"} {
			if err := result.of[name].Err; !errors.Is(err, dberr.ErrWrites) {
				s.Errorf("%s has the error %v", name, err)
			}
		}
		s.want("handwritten", "info@example.com", "ann@example.com")
	})
}

// TestRound_RefilledTable ensures that no round takes a table for empty that a job truncates and refills, even several times in a row.
func TestRound_RefilledTable(t *testing.T) {
	for _, file := range []string{aliasDump, aliasQuery} {
		for _, refills := range []int{1, 3, 1000} {
			simulate(t, func(s *site) {
				s.files["aliases"] = file
				s.fill()
				left := refills
				s.server.Intercept(func(context.Context, string) error {
					if left > 0 {
						left--
						s.server.Refill("alias")
					}
					return nil
				})
				if err := s.try().of["aliases"].Err; (err != nil) != (refills == 1000) {
					s.Errorf("%d refills: the error is %v", refills, err)
				}
				s.want("aliases", "info@example.com", "ann@example.com")
			})
		}
	}
}

// TestRound_ShrunkTableIsReadAgain ensures that rows which are missing only for a moment are not removed, on a server that cannot tell.
func TestRound_ShrunkTableIsReadAgain(t *testing.T) {
	for _, file := range []string{aliasDump, aliasQuery} {
		simulate(t, func(s *site) {
			s.files["aliases"] = file
			s.fill()
			s.server.Delete("alias", "info")
			s.server.Intercept(func(context.Context, string) error {
				s.server.Put("alias", "info@example.com ann@example.com")
				return nil
			})
			s.round()
			s.want("aliases", "info@example.com", "ann@example.com")

			s.server.Intercept(nil)
			s.server.Delete("alias", "info")
			s.round()
			s.want("aliases", "info@example.com", notFound)
		})
	}
}

// TestRound_SlowestSourceFirst ensures that the tables of quick sources are not locked while a slow one is being read.
func TestRound_SlowestSourceFirst(t *testing.T) {
	simulate(t, func(s *site) {
		s.files = map[string]string{"aliases": aliasDump, "boxes": mailboxDump}
		s.server.Delay("mailbox", 5*time.Second)
		s.round()
		s.server.TakeUsage()
		if busy := s.round().Busy; busy != 5*time.Second {
			s.Errorf("the round was busy for %v", busy)
		}
		if first := s.server.TakeUsage().Queries[0]; !strings.Contains(first, "mailbox") {
			s.Errorf("the first query is %s", first)
		}
	})
}

// TestRound_HourlyLimit ensures that the reader takes no more than a quarter of an account's statements, and says what would suffice.
func TestRound_HourlyLimit(t *testing.T) {
	simulate(t, func(s *site) {
		s.addMailboxes(200)
		s.files["copy"] = mailboxQuery
		s.server.LimitStatements(3600)
		s.request.Interval = 2 * time.Second
		s.round() // The first round also makes some tests, which ignore the budget.
		s.server.TakeUsage()

		result := s.round()
		const beginAndEnd = 2
		statements := len(s.server.TakeUsage().Queries) + beginAndEnd
		if want := time.Duration(statements) * 4 * time.Second; result.MinInterval != want || result.of["copy"].Update.IsFinished {
			s.Errorf("after %d statements, the pause is %v, want %v", statements, result.MinInterval, want)
		}
		if !strings.Contains(result.Advice, "at least 21600") {
			s.Errorf("the advice is %q", result.Advice)
		}
	})
}

// TestRound_CommonSettings ensures that domain, result_format and expansion_limit act on a source and on a copy as they do in Postfix.
func TestRound_CommonSettings(t *testing.T) {
	tests := []struct{ settings, info, sales string }{
		{settings: "result_format = %u+%U@%D", info: "ann+info@example.com", sales: "bob+sales@example.net"},
		{settings: "domain = Example.NET", info: notFound, sales: "bob@example.net"},
		{settings: "domain = hash:/net", info: notFound, sales: "bob@example.net"},
		{settings: "domain = !example.net, hash:/net, example.com", info: "ann@example.com", sales: notFound},
		{settings: "domain = !hash:/net, example.net, example.com", info: "ann@example.com", sales: notFound},
	}
	for _, test := range tests {
		simulate(t, func(s *site) {
			s.request.Find = func(_ context.Context, _ string, keys []string) ([]string, error) {
				if strings.Contains(fmt.Sprint(keys), "example.net") {
					return []string{"example.net"}, nil
				}
				return nil, nil
			}
			s.files = map[string]string{"source": test.settings + "\n" + aliasDump, "copy": test.settings + "\n" + aliasQuery}
			s.fill()
			for name := range s.files {
				s.want(name, "info@example.com", test.info)
				s.want(name, "sales@example.net", test.sales)
			}
		})
	}

	simulate(t, func(s *site) {
		s.server.Put("alias", "Info@example.com bob@example.net")
		s.files = map[string]string{"source": "expansion_limit = 1\n" + aliasDump, "copy": "expansion_limit = 1\n" + aliasQuery}
		if notices := s.round().of["source"].Reading.Notices; len(notices) != 1 {
			s.Errorf("the notices are %q", notices)
		}
		s.want("source", "info@example.com", "ann@example.com,bob@example.net")
		s.want("copy", "info@example.com", noAnswer)
		s.want("copy", "sales@example.net", "bob@example.net")
	})
}
