package copyfill

// A copy stores an SQL server's answers, so that Postfix can use them while the server is down. An upgrade of Postfix can change the
// encoding of its lookups, and with it the answers that are not plain ASCII. The copy must drop exactly the affected answers, and look them
// up again. Until it has finished, it is "refilling", which its header reports.
//
// A site is a fake server with one copy. site.round updates the copy once, with a limit on the number of lookups.

import (
	"testing"

	"postraft/dict/fallback/copytable"
)

// noLookups is the limit for an update that can drop answers, but cannot fetch any.
const noLookups = 0

// newFilledAliases returns a site whose copy was filled for a Postfix without a default encoding.
func newFilledAliases(t *testing.T) *site {
	db := database{"alias": {
		{"source": "info@example.com", "target": "ann@example.com"},
		{"source": "@example.com", "target": "catchall@example.com"},
		{"source": "jörg@example.com", "target": "joerg@example.com"},
		{"source": "sales@example.com", "target": "rené@example.com"},
		{"source": "replaced@example.com", "target": "????@example.com"},
		{"source": "unstorable@example.com", "target": "a\x00b"},
	}}
	aliasQuery := tables()["whole key"] // SELECT target FROM alias WHERE source = '%s'
	s := newSite(t, db, aliasQuery)
	s.round(unlimited)
	return s
}

// inUTF8 makes an update imitate a Postfix that uses UTF-8.
func inUTF8(job *Job) {
	job.Query.Encoding = "UTF8"
}

// wantRefilling checks whether the header of the copy reports a refill. It must report no other problem.
func (s *site) wantRefilling(want bool) {
	s.t.Helper()
	header := copytable.NewFromStrings(func(key string) string { return s.stored[key] }).Header()
	if header.Rule.IsRefilling != want || header.Incomplete != "" {
		s.t.Errorf("IsRefilling is %v and Incomplete is %q, want %v and nothing", header.Rule.IsRefilling, header.Incomplete, want)
	}
}

// TestEncoding_KeepsASCIIAnswers ensures that an answer is dropped only if its key or value is not ASCII, or has the "?" of a failed
// conversion.
func TestEncoding_KeepsASCIIAnswers(t *testing.T) {
	s := newFilledAliases(t)
	affected := []string{"jörg@example.com", "sales@example.com", "replaced@example.com"}

	// The first update stores the new encoding. The second must still report the refill, although the encoding is unchanged by then.
	for range 2 {
		s.round(noLookups, inUTF8)
		s.wantAnswers("info@example.com", "@example.com", "stranger@far.test")
		s.wantNoAnswer(affected...)
		s.wantRefilling(true)
	}

	s.round(unlimited, inUTF8)
	s.wantAnswers(affected...)
	s.wantRefilling(false)
}

// TestEncoding_FailedLookup ensures that a key is asked again if its lookup had failed, which the previous encoding may have caused.
func TestEncoding_FailedLookup(t *testing.T) {
	const key = "unstorable@example.com"
	s := newFilledAliases(t)
	s.wantNoAnswer(key)

	// The rows stay as they are, and only the answer changes.
	s.table.find = func(database, string, string, string) []string { return nil }
	s.round(unlimited, inUTF8)
	s.wantAnswers(key)
}

// TestEncoding_AffectsQuery ensures that even ASCII answers are dropped if the query itself depends on the encoding.
func TestEncoding_AffectsQuery(t *testing.T) {
	s := newFilledAliases(t)
	s.round(noLookups, inUTF8, func(job *Job) { job.Query.DependsOnEncoding = true })
	s.wantNoAnswer("info@example.com", "stranger@far.test")
	s.wantRefilling(true)
}

// TestEncoding_Unchanged ensures that nothing is dropped while the encoding stays the same.
func TestEncoding_Unchanged(t *testing.T) {
	s := newFilledAliases(t)
	result := s.round(noLookups, func(job *Job) { job.Query.DependsOnEncoding = true })
	if len(result.Edits) > 0 || result.Pending > 0 {
		t.Errorf("the update has %d edits and %d pending probes", len(result.Edits), result.Pending)
	}
}

// TestRefill_ChangedType ensures that a new column type starts a refill too.
func TestRefill_ChangedType(t *testing.T) {
	s := newFilledAliases(t)
	s.round(noLookups, func(job *Job) { job.Query.Plan.ColumnTypes = []string{"citext"} })
	s.wantRefilling(true)
}

// TestRefill_NewRows ensures that new rows start no refill. The status warns of a refill, and a large import is no reason to warn.
func TestRefill_NewRows(t *testing.T) {
	s := newFilledAliases(t)
	s.db["alias"] = append(s.db["alias"], row{"source": "new@example.com", "target": "ann@example.com"})
	s.round(noLookups)
	s.wantNoAnswer("new@example.com")
	s.wantRefilling(false)
}
