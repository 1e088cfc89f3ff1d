package effects_test

import (
	"strings"
	"testing"

	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
)

// TestReroutedAddresses ensures that the example for a new next hop is an accepted address whose mail really takes it.
func TestReroutedAddresses(t *testing.T) {
	t.Parallel()
	s := checktest.Hosting()
	s.Params["transport_maps"] = "proxy:raft:transport proxy:raft:patterns"
	s.More["patterns"] = ""
	s.More["transport"] = "ann@example.com smtp:[own.test]\nother.example smtp:[old.test]"
	opened, tables := s.Open(t)
	for write, want := range map[string]string{
		"transport example.com smtp:[new.test]":     "bob@example.com", // ann@ has an entry of her own.
		"transport other.example smtp:[new.test]":   "secret@other.example",
		"transport other.example":                   "secret@other.example",
		`patterns /^carol@/ smtp:[new.test]`:        "carol@example.com",
		"transport alias.example smtp:[new.test]":   "", // All its addresses are aliases.
		"transport empty.example smtp:[new.test]":   "",
		"transport far.test smtp:[new.test]":        "",
		"transport bob@example.com smtp:[new.test]": "",
		"senders example.com REJECT":                "",
	} {
		addresses := check.ReroutedAddresses(t.Context(), opened, checktest.ChangeOf(t, tables, write))
		if got := strings.Join(addresses, " "); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}
}

// TestReroutedAddresses_RestrictedCaller ensures that the example is an address that the caller may see.
func TestReroutedAddresses_RestrictedCaller(t *testing.T) {
	t.Parallel()
	s := checktest.Site{Sees: func(table, _ string) bool { return table == "transport" }}
	opened, tables := s.Open(t)
	change := checktest.ChangeOf(t, tables, "transport example.com smtp:[new.test]")
	if addresses := check.ReroutedAddresses(t.Context(), opened, change); len(addresses) > 0 {
		t.Errorf("got %q, want none", addresses)
	}
}

// TestReview_MoreAffected ensures that a report says whether its addresses are only a sample.
func TestReview_MoreAffected(t *testing.T) {
	t.Parallel()
	for write, want := range map[string]bool{
		"aliases new@example.com ann@example.com": false,
		"blocked example.com REJECT":              true,
		"aliases @example.com ann@example.com":    true,
	} {
		if report := checktest.Hosting().Review(t, write); report.MoreAffected != want {
			t.Errorf("%s: MoreAffected is %v beside %q", write, report.MoreAffected, report.Affected)
		}
	}
}
