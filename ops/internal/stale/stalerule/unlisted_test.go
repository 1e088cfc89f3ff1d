package stalerule_test

import (
	"fmt"
	"slices"
	"testing"
)

// TestDerive_Unlisted ensures that exactly the right tables make an unvalidated recipient known, and defer an unknown one.
func TestDerive_Unlisted(t *testing.T) {
	const (
		routes = "transport_maps = proxy:raft:routes proxy:raft:patterns; "
		logins = "smtpd_sender_login_maps = proxy:raft:aliases proxy:raft:logins; smtpd_sender_restrictions = "
		plain  = "known in [aliases users], depends on [aliases]"
	)
	for settings, want := range map[string]string{
		"":                                      plain,
		"sender_canonical_maps = hash:/c":       plain,
		"canonical_maps = hash:/c":              "",
		"recipient_bcc_maps = proxy:raft:users": "known in [aliases users], depends on [aliases users]",
		routes + "virtual_transport = error:":   "known in [aliases routes users], depends on [aliases]",
		routes + "relay_transport = error:":     "known in [aliases routes users], depends on [aliases routes users]",
		logins:                                  plain,
		logins + "reject_authenticated_sender_login_mismatch":                "known in [aliases logins users], depends on [aliases]",
		logins + "reject_known_sender_login_mismatch":                        "",
		logins + "warn_if_reject reject_authenticated_sender_login_mismatch": "",
	} {
		got := ""
		if unlisted := derive(t, settings).Rule.Unlisted; unlisted != nil {
			relay := unlisted.Classes[len(unlisted.Classes)-1]
			got = fmt.Sprintf("known in %v, depends on %v", relay.KnownIn, relay.DependsOn)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}

// TestDerive_Subdomains ensures that only relay_domains can match subdomains, and only if main.cf says so.
func TestDerive_Subdomains(t *testing.T) {
	for parents, want := range map[string][]string{"": nil, "mydestination relay_domains": {"relay_domains"}} {
		var got []string
		for _, class := range derive(t, "parent_domain_matches_subdomains = "+parents).Classes {
			if len(class.Lists) > 0 && class.Lists[0].Subdomains {
				got = append(got, class.Domains)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", parents, got, want)
		}
	}
}

// TestDerive_RecipientTables ensures that all tables which concern a recipient are listed, but not one of clients.
func TestDerive_RecipientTables(t *testing.T) {
	got := derive(t, "relay_domains = proxy:raft:domains; alias_maps = proxy:raft:local; mynetworks = proxy:raft:clients").RecipientTables
	if want := []string{"aliases", "domains", "local", "users"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
