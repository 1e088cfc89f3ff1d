package stalerule_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/dict/stale"
)

// Mail from sendmail(1) is not validated by smtpd(8), so it could bounce if a stale table lacks its new recipient. The rule Unlisted
// defers such mail, by answering RETRY for a miss in virtual_alias_maps. It has two lists of raft tables for each address class:
//
//   - An entry in a KnownIn table makes a recipient known, and mail for a known recipient is not deferred.
//   - Mail for any other recipient is deferred while a DependsOn table is stale.

// deriveUnlisted returns the rule for a relay with the settings below and some more, or nil if the relay cannot have it.
func deriveUnlisted(t *testing.T, more []string) *stale.Unlisted {
	settings := []string{
		"relay_domains = relay.test",
		"relay_recipient_maps = proxy:raft:users",
		"virtual_alias_maps = proxy:raft:aliases",
		"smtpd_sasl_auth_enable = yes",
	}
	return derive(t, strings.Join(append(settings, more...), ";")).Rule.Unlisted
}

// TestUnlisted_Tables ensures that the class of relay.test is known in each table that can make an address valid. It depends on the
// aliases, and on other tables only if nothing else keeps their misses from rejecting mail.
func TestUnlisted_Tables(t *testing.T) {
	// The second of these tables has patterns instead of fixed keys, and so never counts.
	const transportMaps = "transport_maps = proxy:raft:routes proxy:raft:patterns"

	for name, test := range map[string]struct {
		settings      []string
		wantKnownIn   []string
		wantDependsOn []string
	}{
		"aliases and users are known": {
			wantKnownIn:   []string{"aliases", "users"},
			wantDependsOn: []string{"aliases"},
		},
		"a file that rewrites only senders changes nothing": {
			settings:      []string{"sender_canonical_maps = hash:/canonical"},
			wantKnownIn:   []string{"aliases", "users"},
			wantDependsOn: []string{"aliases"},
		},
		"a second use keeps the table of users from answering RETRY itself": {
			settings:      []string{"recipient_bcc_maps = proxy:raft:users"},
			wantKnownIn:   []string{"aliases", "users"},
			wantDependsOn: []string{"aliases", "users"},
		},
		"a route makes an address known, and another class's error transport changes nothing": {
			settings:      []string{transportMaps, "virtual_transport = error:"},
			wantKnownIn:   []string{"aliases", "routes", "users"},
			wantDependsOn: []string{"aliases"},
		},
		"the class's own error transport rejects an address whose route is missing": {
			settings:      []string{transportMaps, "relay_transport = error:"},
			wantKnownIn:   []string{"aliases", "routes", "users"},
			wantDependsOn: []string{"aliases", "routes", "users"},
		},
		"logins that no restriction looks up change nothing": {
			settings: []string{
				"smtpd_sender_login_maps = proxy:raft:aliases proxy:raft:logins",
				"smtpd_sender_restrictions =",
			},
			wantKnownIn:   []string{"aliases", "users"},
			wantDependsOn: []string{"aliases"},
		},
		"a sender with a login is known if senders are looked up in the aliases too": {
			settings: []string{
				"smtpd_sender_login_maps = proxy:raft:aliases proxy:raft:logins",
				"smtpd_sender_restrictions = reject_authenticated_sender_login_mismatch",
			},
			wantKnownIn:   []string{"aliases", "logins", "users"},
			wantDependsOn: []string{"aliases"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			class := classOfDomain(t, deriveUnlisted(t, test.settings), "relay.test")
			if !slices.Equal(class.KnownIn, test.wantKnownIn) {
				t.Errorf("KnownIn is %q, want %q", class.KnownIn, test.wantKnownIn)
			}
			if !slices.Equal(class.DependsOn, test.wantDependsOn) {
				t.Errorf("DependsOn is %q, want %q", class.DependsOn, test.wantDependsOn)
			}
		})
	}
}

// TestUnlisted_Unsafe ensures that there is no rule where it could defer mail that Postfix would have delivered.
func TestUnlisted_Unsafe(t *testing.T) {
	for name, settings := range map[string][]string{
		"a local file rewrites recipients to addresses that the rule cannot know": {
			"canonical_maps = hash:/canonical",
		},
		"a sender may miss in the aliases, because only known senders need a login": {
			"smtpd_sender_login_maps = proxy:raft:aliases proxy:raft:logins",
			"smtpd_sender_restrictions = reject_known_sender_login_mismatch",
		},
		"a sender may miss in the aliases, because the restriction only warns": {
			"smtpd_sender_login_maps = proxy:raft:aliases proxy:raft:logins",
			"smtpd_sender_restrictions = warn_if_reject reject_authenticated_sender_login_mismatch",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if rule := deriveUnlisted(t, settings); rule != nil {
				t.Errorf("got the rule %+v, want none", rule)
			}
		})
	}
}

// classOfDomain returns the class that lists a domain by name.
func classOfDomain(t *testing.T, rule *stale.Unlisted, domain string) stale.RecipientClass {
	t.Helper()
	if rule == nil {
		t.Fatal("there is no rule")
	}
	for _, class := range rule.Classes {
		for _, pattern := range class.Domains {
			if slices.Contains(pattern.Names, domain) {
				return class
			}
		}
	}
	t.Fatalf("no class lists %s: %+v", domain, rule.Classes)
	return stale.RecipientClass{}
}
