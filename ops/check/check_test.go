package check_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
)

// TestAudit_Limits ensures that an alias is reported if it exceeds either of Postfix's limits, whichever is lower.
func TestAudit_Limits(t *testing.T) {
	aliases := checktest.Texts{"aliases": `
wide@example.com a@far.test, b@far.test, c@far.test, d@far.test, e@far.test
deep@example.com d1@example.com
d1@example.com d2@example.com
d2@example.com d3@example.com
d3@example.com ann@example.com`}
	for limit, want := range map[string]string{
		"virtual_alias_expansion_limit": "alias-loop wide@example.com",
		"virtual_alias_recursion_limit": "alias-loop deep@example.com",
	} {
		if got := checktest.Summarize(checktest.Site{Params: checktest.Params{limit: "4"}, More: aliases}.Audit(t)); got != want {
			t.Errorf("%s: got %q, want %q", limit, got, want)
		}
	}
}

// TestSite_MissingTable ensures that a table which Postfix needs is reported once, when it is dropped and when it is missing.
func TestSite_MissingTable(t *testing.T) {
	opened, tables := checktest.Site{}.Open(t)
	drop := check.Change{
		Before:  tables.Table,
		After:   tables.Table,
		Dropped: map[string]bool{"senders": true, "spare": true},
		Entries: map[string]iter.Seq[fsm.Change]{"senders": nil, "spare": nil},
	}
	if got := checktest.Summarize(check.Review(t.Context(), opened, drop)); got != "missing-table senders" {
		t.Errorf("the review finds %q", got)
	}

	delete(tables, "senders")
	if got := checktest.Summarize(check.Audit(t.Context(), opened, tables.Table, nil)); got != "missing-table senders" {
		t.Errorf("the audit finds %q", got)
	}
}

// TestSite_DroppedMirror ensures that the drop of a table is said to defer mail only if Postfix reads the table itself, and not its mirror.
func TestSite_DroppedMirror(t *testing.T) {
	opened, tables := checktest.Site{}.Open(t)
	for table, want := range map[string]string{"senders": "defers mail", "local": "keeps its last entries"} {
		report := check.Review(t.Context(), opened, check.Change{
			Before:  tables.Table,
			After:   tables.Table,
			Dropped: map[string]bool{table: true},
			Entries: map[string]iter.Seq[fsm.Change]{table: nil},
		})
		if len(report.Problems) != 1 || !strings.Contains(report.Problems[0].Message, want) {
			t.Errorf("dropping %s: got %v, want one problem with %q", table, report.Problems, want)
		}
	}
}

// TestReview_RestrictedCaller ensures that a report names no entry that the caller may not see.
func TestReview_RestrictedCaller(t *testing.T) {
	s := checktest.Site{Sees: func(_, key string) bool { return strings.HasSuffix(key, "@example.com") }}

	report := s.Review(t, "recipients bob@example.com")
	if got := checktest.Summarize(report); got != "unknown-recipient sales@example.com" || report.Hidden != 1 {
		t.Errorf("got %q and %d hidden problems", got, report.Hidden)
	}
	if !slices.Equal(report.Affected, []string{"sales@example.com", "bob@example.com"}) {
		t.Errorf("the affected addresses are %q", report.Affected)
	}

	report = s.Review(t, "aliases new@example.com secret@example.com")
	if len(report.Problems) != 1 || strings.Contains(fmt.Sprint(report), "other.example") {
		t.Errorf("got %+v, want one problem without a suggestion", report)
	}
}
