package services_test

// These tests ask which of the site's own domains a write blocks as senders. The base site hosts example.com, other.example, alias.example
// and local.example, and checks each sender against the table "senders". A case says how its main.cf differs.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
)

const (
	checkSenders = "check_sender_access proxy:raft:senders"
	blockOwn     = "senders example.com REJECT"
)

// withLAN returns the parameters of a site whose users send from a trusted network, with further ones as pairs of name and value.
func withLAN(pairs ...string) checktest.Params {
	params := checktest.Params{"mynetworks": "127.0.0.0/8 [::ffff:127.0.0.0]/104 192.0.2.0/24", "smtpd_client_restrictions": ""}
	for pair := range slices.Chunk(pairs, 2) {
		params[pair[0]] = pair[1]
	}
	return params
}

// withLogins is like withLAN, for a site whose users log in instead.
func withLogins(pairs ...string) checktest.Params {
	logins := []string{
		"mynetworks", "127.0.0.0/8",
		"smtpd_sasl_auth_enable", "yes",
		"smtpd_relay_restrictions", "permit_mynetworks permit_sasl_authenticated reject_unauth_destination",
	}
	return withLAN(append(logins, pairs...)...)
}

// blockedBy returns the sorted domains that a write blocks, separated by spaces.
func blockedBy(ctx context.Context, t *testing.T, s checktest.Site, write string) string {
	t.Helper()
	opened, tables := s.Open(t)
	blocked := check.BlockedSenders(ctx, opened, checktest.ChangeOf(t, tables, write))
	return strings.Join(slices.Sorted(maps.Keys(blocked)), " ")
}

// TestBlockedSenders_ByEntry ensures that each form of key and each action that stops a hosted domain is found, and no other.
func TestBlockedSenders_ByEntry(t *testing.T) {
	s := checktest.Site{Params: withLAN("mydestination", "local.example localhost localhost.localdomain")}
	for write, want := range map[string]string{
		blockOwn:                          "example.com",
		"senders example.com 450 not now": "example.com",
		"senders example.com DISCARD":     "example.com",
		"senders example.com HOLD":        "example.com",
		"senders com REJECT":              "example.com",
		"senders example REJECT":          "alias.example local.example other.example",

		"senders example.com OK":               "",
		"senders example.com insiders":         "",
		"senders ann@example.com REJECT":       "",
		"senders printer.example.com REJECT":   "",
		"senders ample.com REJECT":             "",
		"senders far.test REJECT":              "",
		"senders localhost.localdomain REJECT": "",
		"aliases new@example.com ann":          "",
	} {
		if got := blockedBy(t.Context(), t, s, write); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}
}

// TestBlockedSenders_BySite ensures that a domain counts as blocked only if its users had a way to send, and have none left.
func TestBlockedSenders_BySite(t *testing.T) {
	const senderRules = "smtpd_sender_restrictions"
	for name, test := range map[string]struct {
		site  checktest.Site
		write string // blockOwn if it is empty
		want  string
	}{
		"logins": {
			site: checktest.Site{Params: withLogins()},
			want: "example.com",
		},
		"senders must exist and own their address": {
			site: checktest.Site{Params: withLogins(
				"smtpd_sender_login_maps", "texthash:/logins",
				senderRules, "reject_unlisted_sender reject_sender_login_mismatch "+checkSenders)},
			want: "example.com",
		},
		"networks in a file": {
			site: checktest.Site{Params: withLAN("mynetworks", "/networks"), Files: checktest.Texts{"/networks": "192.0.2.0/24"}},
			want: "example.com",
		},
		"networks in a table": {
			site: checktest.Site{Params: withLAN("mynetworks", "proxy:raft:networks")},
			want: "example.com",
		},
		"networks in a local table": {
			site: checktest.Site{Params: withLAN("mynetworks", "texthash:/networks")},
			want: "example.com",
		},
		"domain in a local table": {
			site:  checktest.Site{Params: withLAN("relay_domains", "texthash:/domains"), Files: checktest.Texts{"/domains": "b.test OK"}},
			write: "senders b.test REJECT",
			want:  "b.test",
		},
		"rule": {
			site:  checktest.Site{Params: withLAN(senderRules, "check_sender_access proxy:raft:patterns"), More: checktest.Texts{"patterns": ""}},
			write: `patterns /\.com$/ REJECT`,
			want:  "example.com",
		},
		"deletion from a list of allowed senders": {
			site:  checktest.Site{Params: withLAN(senderRules, checkSenders+", reject"), More: checktest.Texts{"senders": "example.com OK"}},
			write: "senders example.com",
			want:  "example.com",
		},
		"caller sees one domain": {
			site:  checktest.Site{Params: withLAN(), Sees: func(_, key string) bool { return strings.HasSuffix(key, "other.example") }},
			write: "senders example REJECT",
			want:  "other.example",
		},

		"only loopback is trusted": {site: checktest.Site{Params: withLAN("mynetworks", "127.0.0.0/8 [::1]/128 [fe80::]/64")}},
		"networks are exempt":      {site: checktest.Site{Params: withLAN(senderRules, "permit_mynetworks "+checkSenders)}},
		"logins are exempt": {
			site: checktest.Site{Params: withLogins("mynetworks", "192.0.2.0/24", senderRules, "permit_sasl_authenticated "+checkSenders)},
		},
		"blocked already": {site: checktest.Site{Params: withLAN(), More: checktest.Texts{"senders": "com REJECT"}}},
		"own entry takes precedence": {
			site:  checktest.Site{Params: withLAN(), More: checktest.Texts{"senders": "example.com OK"}},
			write: "senders com REJECT",
		},
	} {
		if got := blockedBy(t.Context(), t, test.site, cmp.Or(test.write, blockOwn)); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestBlockedSenders_OutOfTime ensures that an interrupted search raises no alarm.
func TestBlockedSenders_OutOfTime(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := blockedBy(ctx, t, checktest.Site{Params: withLAN()}, blockOwn); got != "" {
		t.Errorf("got %q, want no domain", got)
	}
}
