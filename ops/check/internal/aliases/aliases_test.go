package aliases_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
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
	for name, s := range map[string]checktest.Site{"small": {}, "large": {More: checktest.Texts{"aliases": filler.String()}}} {
		opened, tables := s.Open(t)
		for write, want := range aliasWrites() {
			report := check.Review(t.Context(), opened, checktest.ChangeOf(t, tables, write))
			if got := checktest.Summarize(report); got != want || report.Unchecked > 0 || report.Undecided > 0 {
				t.Errorf("%s site, %s: got %q, want %q, in %+v", name, write, got, want, report)
			}
		}
	}
}

// TestReview_OnlyNewProblems ensures that a problem which existed before is left to an audit.
func TestReview_OnlyNewProblems(t *testing.T) {
	s := checktest.Site{More: checktest.Texts{
		"aliases": "old@example.com gone@example.com, ann@example.com",
		"headers": "/^X-Old/ REJCET",
	}}
	for write, want := range map[string]string{
		"aliases old@example.com gone@example.com, bob@example.com":  "",
		"aliases old@example.com gone@example.com, lost@example.com": "unknown-recipient old@example.com",
		"headers /^X-New/ HOLD\n/^X-Old/ REJCET":                     "",
	} {
		if got := checktest.Summarize(s.Review(t, write)); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}

	if got := checktest.Summarize(s.Audit(t)); got != "invalid-action /^X-Old/, unknown-recipient old@example.com" {
		t.Errorf("the audit finds %q", got)
	}
	if got := checktest.Summarize(s.Audit(t, "aliases")); got != "unknown-recipient old@example.com" {
		t.Errorf("the audit of one table finds %q", got)
	}
}

// TestReview_Uncertainty ensures that what could not be checked is reported, and is neither a fault nor a success.
func TestReview_Uncertainty(t *testing.T) {
	const write = "aliases new@example.com nobody@example.com"
	report := checktest.Site{Params: checktest.Params{"virtual_alias_maps": "proxy:raft:aliases " + checktest.UnreadableTable}}.Review(t, write)
	if checktest.Summarize(report) != "unchecked aliases" || report.Undecided == 0 || report.Why == "" {
		t.Errorf("with an unreadable table: %+v", report)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	opened, tables := checktest.Site{}.Open(t)
	report = check.Review(ctx, opened, checktest.ChangeOf(t, tables, write))
	if len(report.Problems) > 0 || report.Unchecked != 1 {
		t.Errorf("without time: %+v", report)
	}
}

// TestReview_Suggestions ensures that an unknown member comes with the address that was probably meant, if one is close.
func TestReview_Suggestions(t *testing.T) {
	checktest.CheckHints(t, checktest.Site{}, api.UnknownRecipient, map[string]string{
		"aliases new@example.com carlo@example.com":   "did you mean carol@example.com?",
		"aliases new@example.com dav+tag@example.com": "did you mean dave@example.com?",
		"aliases new@example.com secret@example.com":  "did you mean secret@other.example?",
		"aliases new@example.com zachary@example.com": "add the address",
		"aliases new@example.com neww@example.com":    "add the address",
	})
}

func TestReview_PrintsLoop(t *testing.T) {
	t.Parallel()
	problems := checktest.Hosting().Review(t, "aliases amy@mail.example crew@mail.example").Problems
	if len(problems) == 0 || !strings.Contains(problems[0].Message, "amy@mail.example -> crew@mail.example -> amy@mail.example") {
		t.Errorf("got %v", problems)
	}
}
