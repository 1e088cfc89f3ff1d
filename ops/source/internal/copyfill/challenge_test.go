package copyfill

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/dict/fallback/copytable"
)

// mixedDatabase has rows in every table, and enough mailboxes to crowd out the others.
func mixedDatabase() database {
	db := largeDatabase(2)
	db["alias"] = []row{{"source": "sales@d0.berlin", "target": "ann@far.test"}, {"source": "@d1.berlin", "target": "bob@far.test"}}
	db["box"][3]["others"] = "jobs,press"
	db["setting"] = []row{{"mode": "OK"}}
	return db
}

// TestChallenge_OverlookedColumn ensures that a copy infers nothing if the analysis has missed a column that is compared with the key, and
// that it knows this before it counts as finished.
func TestChallenge_OverlookedColumn(t *testing.T) {
	for _, test := range []struct{ table, column, key string }{
		{table: "whole key", column: "source", key: "sales@d0.berlin"},
		{table: "login and domain", column: "login", key: "first.last150@d1.berlin"},
		{table: "list", column: "others", key: "press@far.test"},
		{table: "domain of addresses", column: "address", key: "d1.berlin"},
		{table: "global setting", column: "name", key: "zoe@d1.berlin"},
		{table: "itself or in an alias domain", column: "address", key: "first.last150@d1.berlin"},
	} {
		for _, budget := range []int{5, unlimited} {
			t.Run(fmt.Sprint(test.table, "/", budget), func(t *testing.T) {
				s := newSite(t, mixedDatabase(), tables()[test.table])
				s.overlooked = test.column
				result := s.round(budget, s.withSample)
				for !result.IsFinished && !result.HasDoubt {
					result = s.round(budget, s.withSample)
				}
				if got := s.lookUp(test.key); !result.HasDoubt || got.Status == copytable.NotFound {
					t.Errorf("the copy has %+v; it has a doubt: %v", got, result.HasDoubt)
				}
			})
		}
	}
}

// TestChallenge_DomainSetting ensures that a mistake is found if the rows have only local parts, and the setting "domain" has their domain.
func TestChallenge_DomainSetting(t *testing.T) {
	const ownDomain = "own.test"
	localParts := table{
		query: "SELECT target FROM alias WHERE source = '%u'",
		find: func(db database, _, user, domain string) []string {
			if domain != ownDomain {
				return nil
			}
			return valuesOf(db.where("alias", "source", user), "target")
		},
	}
	withSetting := func(job *Job) {
		job.Query.Domains = []string{ownDomain}
		job.Query.HasDomainSetting = true
	}
	for _, target := range []string{"ann", "ann@far.test"} {
		s := newSite(t, database{"alias": {{"source": "sales", "target": target}}}, localParts)
		s.overlooked = "source"
		result := s.round(unlimited, s.withSample, withSetting)
		if got := s.lookUp("sales@" + ownDomain); !result.HasDoubt || got.Status == copytable.NotFound {
			t.Errorf("with the target %s, the copy has %+v; it has a doubt: %v", target, got, result.HasDoubt)
		}
	}
}

// TestChallenge_WitnessLeaves ensures that the doubt outlasts the row that has revealed it, as long as another row shows the same mistake.
func TestChallenge_WitnessLeaves(t *testing.T) {
	s := newSite(t, mixedDatabase(), tables()["whole key"])
	s.overlooked = "source"
	s.round(unlimited, s.withSample)
	s.db["alias"] = []row{{"source": "new@d0.berlin", "target": "ann@far.test"}}
	if result := s.round(0, s.withSample); !result.HasDoubt {
		t.Error("the doubt has ended")
	}
}

// TestChallenge_Later ensures that a mistake is found once rows reveal it, and that a copy asks nothing between two challenges.
func TestChallenge_Later(t *testing.T) {
	s := newSite(t, database{"zone": largeDatabase(2)["zone"]}, tables()["whole key"])
	s.overlooked = "source"
	s.round(unlimited, s.withSample)
	if result := s.round(unlimited, s.withSample); result.HasDoubt || s.lookups > 0 {
		t.Fatalf("an idle round has made %d lookups; the copy has a doubt: %v", s.lookups, result.HasDoubt)
	}

	s.db["alias"] = mixedDatabase()["alias"]
	s.challenge = s.challenge.Again()
	if result := s.round(unlimited, s.withSample); !result.HasDoubt || s.lookups > 2*laterChallengeSize {
		t.Errorf("after %d lookups, the copy has a doubt: %v", s.lookups, result.HasDoubt)
	}
}

// TestChallengeKeys ensures that the keys cover what servers do with numbers, letters and pairs of cells, and include no hash.
func TestChallengeKeys(t *testing.T) {
	sample := []SampleTable{{Rows: [][]string{{"b", "Kim", "example.com", "42", "håkan", "555-01", "{SSHA}c2VjcmV0", "$6$c2VjcmV0"}}}}
	keys := " " + strings.Join(challengeKeys(sample), " ") + " "
	for _, want := range []string{"bkim@example.com", "kim@example.com", "042", "haakan@example.com", "55501"} {
		if !strings.Contains(keys, " "+want+" ") {
			t.Errorf("%s is not among%s", want, keys)
		}
	}
	if strings.Contains(keys, "c2vjcmv0") {
		t.Errorf("a hash is among%s", keys)
	}
}

// TestChallengeKeys_Length ensures that the limit for the length of a key counts characters, and not bytes.
func TestChallengeKeys_Length(t *testing.T) {
	longest := strings.Repeat("å", 100)
	tooLong := strings.Repeat("a", 101)
	keys := challengeKeys([]SampleTable{{Rows: [][]string{{longest}, {tooLong}}}})
	if !slices.Contains(keys, longest) || slices.Contains(keys, tooLong) {
		t.Errorf("got %q, want the key of 100 characters, and not that of 101", keys)
	}
}

// TestUpdate_Report ensures that a copy has names from the rows although it has found none, and says how old a volatile answer can be.
func TestUpdate_Report(t *testing.T) {
	s := newSite(t, mixedDatabase(), tables()["whole key"])
	s.overlooked = "source"
	s.round(unlimited, s.withSample)
	report := copytable.NewFromStrings(func(key string) string { return s.stored[key] }).Report()
	if !strings.Contains(report.Sample, "sales@d0.berlin") || strings.Contains(report.Sample, "first.last") || report.MaxAge == 0 {
		t.Errorf("got %+v", report)
	}
}

// withUnfilteredSample makes the stored copy look as if it had sampled all tables and columns, with some more names in its sample.
func (s *site) withUnfilteredSample(sampled string) {
	s.stored["{rule}"] = strings.Replace(s.stored["{rule}"], `,"only_named_data":true`, "", 1)
	s.stored["{sample}"] += " " + sampled
	s.challenge = Challenge{}
}

// wantNowhere ensures that a round with a sample neither sends a text to the server, nor leaves it in the copy or in its result.
func (s *site) wantNowhere(text string) Result {
	s.t.Helper()
	find := s.table.find
	s.table.find = func(db database, key, user, domain string) []string {
		if strings.Contains(key, text) {
			s.t.Errorf("the server has been asked for %s", key)
		}
		return find(db, key, user, domain)
	}
	result := s.round(unlimited, s.withSample)
	if shown := fmt.Sprint(s.stored, result.Removed); strings.Contains(shown, text) {
		s.t.Errorf("%s is still in %q", text, shown)
	}
	s.table.find = find
	return result
}

// TestUpdate_PrivateAnswersOfUnfilteredSample ensures that the first update removes the keys that were made of a private sample, and keeps all
// other answers without asking again.
func TestUpdate_PrivateAnswersOfUnfilteredSample(t *testing.T) {
	anyAddress := table{
		query: "SELECT target FROM alias WHERE source > '%s'",
		find:  func(database, string, string, string) []string { return []string{"ann@far.test"} },
	}
	db := mixedDatabase()
	db["alias"] = append(slices.Repeat(db["alias"], 25), row{"source": "late@d7.berlin"}) // The new sample lacks this domain.
	s := newSite(t, db, anyAddress)
	s.round(unlimited, s.withSample, func(job *Job) {
		job.Reported = []string{"guest@d7.berlin", "ann.private@d0.berlin", "sales@private.example", "private.example"}
	})
	s.withUnfilteredSample("ann.private@private.example bob.private@d7.berlin")

	if result := s.wantNowhere("private"); result.Lost > 0 || s.lookups > 0 {
		t.Errorf("the update has lost %d answers, and made %d lookups", result.Lost, s.lookups)
	}
	s.wantAnswers("guest@d7.berlin", "sales@d0.berlin")
}

// TestUpdate_PrivateKeysOfCopyWithDoubt ensures that the first update also removes the private keys that were never in the sample, and
// that later updates keep the answer for an address whose row is deleted.
func TestUpdate_PrivateKeysOfCopyWithDoubt(t *testing.T) {
	unparsed := tables()["whole key"]
	unparsed.query += " AND @unparsed"
	db := mixedDatabase()
	public := db["alias"]
	s := newSite(t, db, unparsed)
	fillWithMoreRows := func(addresses ...string) {
		db["alias"] = slices.Clone(public)
		for _, address := range addresses {
			db["alias"] = append(db["alias"], row{"source": address, "target": "ann@d0.berlin"})
		}
		s.round(unlimited)
		db["alias"] = public
		s.round(unlimited)
	}

	fillWithMoreRows("private@far.test", "private@d0.berlin", "sales@private.example")
	s.wantAnswers("private@d0.berlin")
	s.withUnfilteredSample("")
	s.wantNowhere("private")
	s.wantAnswers("sales@d0.berlin")

	fillWithMoreRows("departed@d0.berlin")
	s.wantAnswers("departed@d0.berlin")
}

// TestUpdate_WithoutColumnTypes ensures that the answers of a stored copy that does not record the types of its columns stay valid.
func TestUpdate_WithoutColumnTypes(t *testing.T) {
	s := newFilledAliases(t)
	s.stored["{rule}"] = regexp.MustCompile(`"column_types":"\d+",`).ReplaceAllString(s.stored["{rule}"], "")
	s.round(noLookups)
	s.wantAnswers("info@example.com")
}

// TestUpdate_PrivateWitnessOfUnfilteredSample ensures that a witness which may be private is removed, but that its doubt stays until the query
// changes.
func TestUpdate_PrivateWitnessOfUnfilteredSample(t *testing.T) {
	honest := tables()["whole key"]
	s := newSite(t, mixedDatabase(), honest)
	s.table.find = func(db database, key, user, domain string) []string {
		return honest.find(db, strings.Replace(key, "private", "sales", 1), user, domain)
	}
	s.round(unlimited, s.withSample, func(job *Job) { job.Reported = []string{"private@d0.berlin"} })
	s.withUnfilteredSample("")
	for range 2 {
		if result := s.wantNowhere("private"); !result.HasDoubt {
			t.Error("the doubt has ended")
		}
	}

	s.table = tables()["behind a join"]
	if result := s.round(unlimited, s.withSample); result.HasDoubt {
		t.Error("the copy of another query has the doubt")
	}
}

// TestUpdate_UnnamedColumns ensures that the addresses in a column which the query uses without naming it do not become keys.
func TestUpdate_UnnamedColumns(t *testing.T) {
	db := mixedDatabase()
	db["box"][0]["others"] = "private@example.net"
	natural := table{
		query: "SELECT address FROM box NATURAL JOIN zone WHERE address > '%s'",
		find:  func(database, string, string, string) []string { return nil },
	}
	newSite(t, db, natural).wantNowhere("private")
}

// TestUpdate_WholeAddresses ensures that a query which compares only whole addresses needs about one lookup for each that it finds, and
// still has an answer for every other combination of a local part and a domain.
func TestUpdate_WholeAddresses(t *testing.T) {
	s := newSite(t, largeDatabase(11), tables()["itself or in an alias domain"])
	const found = 1100 + 200
	if s.round(unlimited); s.lookups > found+300 {
		t.Errorf("the copy has needed %d lookups", s.lookups)
	}
	s.wantAnswers("first.last7@d0.berlin", "first.last7@old-d0.berlin", "first.last7@d5.berlin", "first.last7@old-d10.berlin",
		"first.last7@far.test", "first.last7")

	s.db["twin"] = append(s.db["twin"], row{"name": "d5.berlin", "base": "D0.Berlin"})
	s.round(0)
	s.wantNoAnswer("first.last7@d5.berlin")
}

// TestChallenge_IsPending ensures that a challenge which the budget has cut short is reported, so that the reader continues it.
func TestChallenge_IsPending(t *testing.T) {
	s := newSite(t, mixedDatabase(), tables()["behind a join"])
	s.round(unlimited, s.withSample)
	s.challenge = s.challenge.Again()
	if result := s.round(0, s.withSample); result.Pending != laterChallengeSize {
		t.Errorf("%d lookups are pending, want %d", result.Pending, laterChallengeSize)
	}
	if result := s.round(unlimited, s.withSample); result.Pending != 0 {
		t.Errorf("%d lookups are pending after the challenge", result.Pending)
	}
}
