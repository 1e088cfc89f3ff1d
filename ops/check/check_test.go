package check_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/check"
)

// aliasWrites returns writes to the base site, each with the summary of the problems that it introduces.
func aliasWrites() map[string]string {
	return map[string]string{
		"aliases new@example.com ann@example.com, anyone@far.test": "",
		"aliases ann@example.com ann@example.com, bob@example.com": "",
		"aliases new@example.com list@example.com":                 "", // The list manager knows its own addresses.
		"aliases new@example.com nobody@example.com":               "unknown-recipient new@example.com",
		"aliases new@example.com nobody@alias.example":             "unknown-recipient new@example.com",
		"aliases new@example.com ,":                                "invalid-address new@example.com",
		"aliases new@example.com -ann@far.test":                    "invalid-address new@example.com",
		"local postmaster nobody@example.com":                      "unknown-recipient postmaster",
		"senders bad.test REDIRECT nobody@example.com":             "unknown-recipient bad.test",

		"aliases sales@example.com team@alias.example": "alias-loop sales@example.com, alias-loop team@alias.example",
		"aliases sales@example.com":                    "unknown-recipient team@alias.example",

		"recipients unused@example.com": "",
		"recipients bob@example.com":    "unknown-recipient sales@example.com, unknown-recipient team@alias.example",
		"recipients carol@example.com":  "unknown-recipient short@example.com",
		"recipients erin@example.com":   "unknown-recipient moved@example.com",

		"domains far.test OK":      "unknown-recipient team@alias.example",
		"domains local.example OK": "",
		"domains alias.example OK": "domain-class-conflict alias.example",
	}
}

// TestReview_Aliases ensures that a change is blamed for each alias that it breaks, however indirectly, and for no other.
func TestReview_Aliases(t *testing.T) {
	// Above 2000 aliases, a review searches for the dependent ones in another way.
	var filler strings.Builder
	for i := range 2100 {
		fmt.Fprintf(&filler, "f%d@example.com u%[1]d@away.test\n", i)
	}
	for name, s := range map[string]site{"small": {}, "large": {more: texts{"aliases": filler.String()}}} {
		opened, tables := s.open(t)
		for write, want := range aliasWrites() {
			report := opened.Review(t.Context(), changeOf(t, tables, write))
			if got := summarize(report); got != want || report.Unchecked > 0 || report.Undecided > 0 {
				t.Errorf("%s site, %s: got %q, want %q, in %+v", name, write, got, want, report)
			}
		}
	}
}

// TestReview_OnlyNewProblems ensures that a problem which existed before is left to an audit.
func TestReview_OnlyNewProblems(t *testing.T) {
	s := site{more: texts{
		"aliases": "old@example.com gone@example.com, ann@example.com",
		"headers": "/^X-Old/ REJCET",
	}}
	for write, want := range map[string]string{
		"aliases old@example.com gone@example.com, bob@example.com":  "",
		"aliases old@example.com gone@example.com, lost@example.com": "unknown-recipient old@example.com",
		"headers /^X-New/ HOLD\n/^X-Old/ REJCET":                     "",
	} {
		if got := summarize(s.review(t, write)); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}

	if got := summarize(s.audit(t)); got != "invalid-action /^X-Old/, unknown-recipient old@example.com" {
		t.Errorf("the audit finds %q", got)
	}
	if got := summarize(s.audit(t, "aliases")); got != "unknown-recipient old@example.com" {
		t.Errorf("the audit of one table finds %q", got)
	}
}

// TestAudit_Limits ensures that an alias is reported if it exceeds either of Postfix's limits, whichever is lower.
func TestAudit_Limits(t *testing.T) {
	aliases := texts{"aliases": `
wide@example.com a@far.test, b@far.test, c@far.test, d@far.test, e@far.test
deep@example.com d1@example.com
d1@example.com d2@example.com
d2@example.com d3@example.com
d3@example.com ann@example.com`}
	for limit, want := range map[string]string{
		"virtual_alias_expansion_limit": "alias-loop wide@example.com",
		"virtual_alias_recursion_limit": "alias-loop deep@example.com",
	} {
		if got := summarize(site{params: params{limit: "4"}, more: aliases}.audit(t)); got != want {
			t.Errorf("%s: got %q, want %q", limit, got, want)
		}
	}
}

// TestSite_MissingTable ensures that a table which Postfix needs is reported once, when it is dropped and when it is missing.
func TestSite_MissingTable(t *testing.T) {
	opened, tables := site{}.open(t)
	drop := check.Change{
		Before:  tables.table,
		After:   tables.table,
		Dropped: map[string]bool{"senders": true, "spare": true},
		Entries: map[string]iter.Seq[fsm.Change]{"senders": nil, "spare": nil},
	}
	if got := summarize(opened.Review(t.Context(), drop)); got != "missing-table senders" {
		t.Errorf("the review finds %q", got)
	}

	delete(tables, "senders")
	if got := summarize(opened.Audit(t.Context(), tables.table, nil)); got != "missing-table senders" {
		t.Errorf("the audit finds %q", got)
	}
}

// TestReview_Uncertainty ensures that what could not be checked is reported, and is neither a fault nor a success.
func TestReview_Uncertainty(t *testing.T) {
	const write = "aliases new@example.com nobody@example.com"
	report := site{params: params{"virtual_alias_maps": "proxy:raft:aliases " + unreadableTable}}.review(t, write)
	if summarize(report) != "unchecked aliases" || report.Undecided == 0 || report.Why == "" {
		t.Errorf("with an unreadable table: %+v", report)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	opened, tables := site{}.open(t)
	report = opened.Review(ctx, changeOf(t, tables, write))
	if len(report.Problems) > 0 || report.Unchecked != 1 {
		t.Errorf("without time: %+v", report)
	}
}

// TestReview_RestrictedCaller ensures that a report names no entry that the caller may not see.
func TestReview_RestrictedCaller(t *testing.T) {
	s := site{sees: func(_, key string) bool { return strings.HasSuffix(key, "@example.com") }}

	report := s.review(t, "recipients bob@example.com")
	if got := summarize(report); got != "unknown-recipient sales@example.com" || report.Hidden != 1 {
		t.Errorf("got %q and %d hidden problems", got, report.Hidden)
	}
	if !slices.Equal(report.Affected, []string{"sales@example.com", "bob@example.com"}) {
		t.Errorf("the affected addresses are %q", report.Affected)
	}

	report = s.review(t, "aliases new@example.com secret@example.com")
	if len(report.Problems) != 1 || strings.Contains(fmt.Sprint(report), "other.example") {
		t.Errorf("got %+v, want one problem without a suggestion", report)
	}
}
