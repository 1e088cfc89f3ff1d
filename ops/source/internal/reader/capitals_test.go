package reader_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/ops/source/internal/reader"
)

const caseSensitiveQuery = "query = SELECT goto FROM alias WHERE BINARY(address) = '%s'"

func replaceLookup(table *reader.Table) {
	table.ReplacesLookup = true
}

// TestRound_Capitals ensures that a source contains a row with capitals exactly if Postfix's query finds that row.
func TestRound_Capitals(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("alias", "Eve@example.com eve@old.test", "Info@example.com info@old.test", "SALES@example.net bob@example.net")
		s.files = map[string]string{
			"exact":      "result_format = <%s>\n" + aliasDump + "\n" + caseSensitiveQuery,
			"blind":      aliasDump + "\n" + aliasQuery,
			"only-dump":  aliasDump,
			"finds-none": aliasDump + "\nquery = SELECT maildir FROM mailbox WHERE address = '%s'",
		}
		s.round()
		s.want("exact", "eve@example.com", "<eve@old.test>") // This source is Postfix's only answer, so it keeps all rows.

		s.adjust = replaceLookup
		for range 2 { // The second round uses the cache.
			s.round()
			s.want("exact", "eve@example.com", notFound)
			s.want("exact", "info@example.com", "<ann@example.com>")
			s.want("exact", "sales@example.net", "<bob@example.net>")
			for _, name := range []string{"blind", "only-dump", "finds-none"} {
				s.want(name, "eve@example.com", "eve@old.test")
			}
		}

		s.server.Put("alias", "eve@example.com eve@new.test")
		s.round()
		s.want("exact", "eve@example.com", "<eve@new.test>")
		s.files["exact"] = s.files["blind"]
		s.round()
		s.want("exact", "info@example.com", "ann@example.com,info@old.test")
	})
}

// TestRound_CapitalsCost ensures that a server which ignores case gets few queries, and that only corrections are ever checked again.
func TestRound_CapitalsCost(t *testing.T) {
	// Each list has the number of keys that successive rounds check. An hour passes before the last round.
	for query, checks := range map[string][]int{aliasQuery: {10, 5, 0, 0}, caseSensitiveQuery: {15, 0, 0, 15}} {
		simulate(t, func(s *site) {
			for i := range 15 {
				s.server.Put("alias", fmt.Sprintf("User%d@example.com ann@example.com", i))
			}
			s.files["aliases"] = aliasDump + "\n" + query
			s.adjust = replaceLookup
			const lookupTime = time.Millisecond
			s.server.Delay("WHERE", lookupTime)
			for round, want := range checks {
				if round == len(checks)-1 {
					time.Sleep(time.Hour)
				}
				if lookups := int(s.round().Busy / lookupTime); lookups != 2*want {
					s.Errorf("%s: round %d has made %d lookups, want %d", query, round, lookups, 2*want)
				}
			}
		})
	}
}

// TestRound_LettersOutsideASCII ensures that a source has the rows that Postfix finds, with and without smtputf8_enable.
func TestRound_LettersOutsideASCII(t *testing.T) {
	simulate(t, func(s *site) {
		s.server.Put("alias", "groß@a.test 1", "Ärger@a.test 2", "Weiß@a.test 3", "fuß@a.test 4", "Fuß@a.test 5", "mass@a.test 6", "Maß@a.test 7")
		s.files = map[string]string{"exact": aliasDump + "\n" + caseSensitiveQuery, "blind": aliasDump + "\n" + aliasQuery}
		s.adjust = replaceLookup
		s.round()
		for key, value := range map[string]string{"gross": notFound, "ärger": notFound, "weiss": notFound, "fuss": notFound, "mass": "6"} {
			s.want("exact", key+"@a.test", value)
		}

		s.adjust = func(table *reader.Table) {
			replaceLookup(table)
			table.MayFoldOnlyASCII = true
		}
		s.round()
		for key, value := range map[string]string{"gross": "1", "ärger": "2", "weiss": notFound, "fuss": "4", "mass": "6"} {
			s.want("exact", key+"@a.test", value)
		}
		s.want("blind", "weiss@a.test", "3")
	})
}
