package copyfill

// An upgrade of Postfix can change the encoding of its lookups. These tests ensure that a copy then keeps exactly the answers that cannot
// have changed, and that its rule says when the others are missing.

import (
	"testing"

	"postraft/dict/internal/database/copytable"
)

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
	s := newSite(t, db, tables()["whole key"])
	s.round(unlimited)
	return s
}

func inUTF8(job *Job) {
	job.Query.Encoding = "UTF8"
}

func (s *site) wantRefilling(want bool) {
	s.t.Helper()
	header := copytable.NewFromStrings(func(key string) string { return s.stored[key] }).Header()
	if header.Rule.IsRefilling != want || header.Incomplete != "" {
		s.t.Errorf("IsRefilling is %v and Incomplete is %q, want %v and nothing", header.Rule.IsRefilling, header.Incomplete, want)
	}
}

func TestEncoding_KeepsASCIIAnswers(t *testing.T) {
	s := newFilledAliases(t)
	affected := []string{"jörg@example.com", "sales@example.com", "replaced@example.com"}

	// The second round finds the new encoding in the stored copy, and must not take that for a finished refill.
	for range 2 {
		s.round(0, inUTF8)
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

func TestEncoding_AffectsQuery(t *testing.T) {
	s := newFilledAliases(t)
	s.round(0, inUTF8, func(job *Job) { job.Query.DependsOnEncoding = true })
	s.wantNoAnswer("info@example.com", "stranger@far.test")
	s.wantRefilling(true)
}

func TestEncoding_Unchanged(t *testing.T) {
	s := newFilledAliases(t)
	result := s.round(0, func(job *Job) { job.Query.DependsOnEncoding = true })
	if len(result.Edits) > 0 || result.Pending > 0 {
		t.Errorf("the update has %d edits and %d pending probes", len(result.Edits), result.Pending)
	}
}

func TestRefill_ChangedType(t *testing.T) {
	s := newFilledAliases(t)
	s.round(0, func(job *Job) { job.Query.Plan.ColumnTypes = []string{"citext"} })
	s.wantRefilling(true)
}

// TestRefill_NewRows ensures that an ordinary backlog is no refill, because a large import must not cause a warning.
func TestRefill_NewRows(t *testing.T) {
	s := newFilledAliases(t)
	s.db["alias"] = append(s.db["alias"], row{"source": "new@example.com", "target": "ann@example.com"})
	s.round(0)
	s.wantNoAnswer("new@example.com")
	s.wantRefilling(false)
}
