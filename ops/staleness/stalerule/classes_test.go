package stalerule_test

import (
	"slices"
	"testing"
)

// These tests cover how a plan describes the domains and the recipients of a relay.

// TestDerive_Subdomains ensures that, as in Postfix, relay_domains is the only address class that can match subdomains.
func TestDerive_Subdomains(t *testing.T) {
	for name, test := range map[string]struct {
		setting string
		want    []string // the parameters whose domains match their subdomains
	}{
		"no class is listed": {
			setting: "parent_domain_matches_subdomains =",
			want:    nil,
		},
		"listing mydestination has no effect": {
			setting: "parent_domain_matches_subdomains = mydestination relay_domains",
			want:    []string{"relay_domains"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, class := range derive(t, "mydestination = local.test; relay_domains = relay.test; "+test.setting).Classes {
				if len(class.Lists) > 0 && class.Lists[0].Subdomains {
					got = append(got, class.Domains)
				}
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// TestDerive_RecipientTables ensures that all raft tables which concern a recipient are listed, but not a table of clients.
func TestDerive_RecipientTables(t *testing.T) {
	got := derive(t, `
		virtual_alias_maps = proxy:raft:aliases;
		relay_domains = proxy:raft:domains;
		alias_maps = proxy:raft:local;
		relay_recipient_maps = proxy:raft:users;
		mynetworks = proxy:raft:clients`).RecipientTables
	if want := []string{"aliases", "domains", "local", "users"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
