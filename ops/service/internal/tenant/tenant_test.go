package tenant_test

import (
	"strings"
	"testing"

	"postraft/ops/postfix/catalog"
	"postraft/ops/service/internal/tenant"
)

// configured returns the rules for a table that main.cf uses in the given places, each "PARAMETER [RESTRICTION]".
func configured(t *testing.T, places ...string) tenant.Rules {
	t.Helper()
	var uses []catalog.Use
	for _, place := range places {
		parameter, restriction, _ := strings.Cut(place, " ")
		uses = append(uses, catalog.Use{Parameter: parameter, Restriction: restriction})
	}
	rules, ok := tenant.Configured(uses)
	if !ok {
		t.Fatalf("%q has no rules", places)
	}
	return rules
}

// neverAllowed are values that no table accepts from a tenant.
var neverAllowed = []string{
	"REDIRECT me@elsewhere.test", "redirect\tme@elsewhere.test", " Hold", "DISCARD silently", "FILTER smtp:[elsewhere.test]",
	"BCC me@elsewhere.test", "PREPEND X-Spam: no", "421 bye", "521 bye",
	"|/bin/sh", `"|/bin/sh -c id"`, `a@b.test, "|id"`, "a@b.test |id", `\|id`, `Name <"|id">`, "(comment)|id", `"|id"@localhost`,
	"/etc/passwd", `a@b.test,"/tmp/x"`, "list: /tmp/x;", `localhost!"|id"`, "<@relay.test:/tmp/x>",
	":include:/etc/shadow", `":INCLUDE:/etc/shadow"`, ":include:list;", `":inc\lude:list"`,
	"REJECT a\r\n250 OK", "a@b.test\n", "a\u009bb",
}

// TestRules ensures what a tenant may write for each use of a table. Each entry is "KEY VALUE".
func TestRules(t *testing.T) {
	tests := map[string]struct {
		rules   tenant.Rules
		allowed []string
		refused []string
	}{
		"aliases": {
			rules:   configured(t, "virtual_alias_maps", "virtual_alias_domains"),
			allowed: []string{"a@john.li x@other.test, y", "@john.li @other.test", "a@john.li hold@other.test", "a@john.li a/b@other.test"},
			refused: []string{"john.li x@other.test", "john.li anything"},
		},
		"canonical": {
			rules:   configured(t, "sender_canonical_maps"),
			allowed: []string{"a@john.li b@john.li"},
			refused: []string{"john.li b@john.li"},
		},
		"recipient access": {
			rules: configured(t, "smtpd_client_restrictions check_recipient_access"),
			allowed: []string{"john.li OK", "a@john.li reject see https://john.li/why", "a@john.li 550 5.1.1 gone", "a@john.li DUNNO",
				"a@john.li DEFER_IF_PERMIT later", "a@john.li 1700000000"},
			refused: []string{"a@john.li my_class", "a@john.li permit", "a@john.li DUNNO,my_class", "a@john.li check_sender_access x"},
		},
		"sender access": {
			rules:   configured(t, "smtpd_recipient_restrictions check_sender_access", "smtpd_recipient_restrictions check_recipient_access"),
			allowed: []string{"a@john.li REJECT", "john.li 554 no"},
			refused: []string{"john.li OK", "a@john.li ok thanks", "a@john.li 1700000000"},
		},
		"transport": {
			rules:   configured(t, "transport_maps"),
			allowed: []string{"john.li smtp:[mx.john.li]:25", "john.li :[mx.john.li]", "a@john.li error:gone", "john.li lmtp:inet:mx.john.li"},
			refused: []string{"john.li local:", "john.li local", "john.li uucp:host", "john.li lmtp:unix:private/x", "john.li :unix:x"},
		},
		"mailboxes": {
			rules:   configured(t, "virtual_mailbox_maps"),
			allowed: []string{"a@john.li john.li/a/", "a@john.li OK"},
			refused: []string{"a@john.li other.test/ceo/", "a@john.li john.li/../other.test/ceo/", "a@john.li ceo", "john.li john.li/a/"},
		},
		"domains": {
			rules:   configured(t, "relay_domains"),
			allowed: []string{"john.li anything"},
		},
		"clients":       {rules: configured(t, "smtpd_client_restrictions check_client_access"), refused: []string{"john.li OK"}},
		"mail hosts":    {rules: configured(t, "smtpd_sender_restrictions check_sender_mx_access"), refused: []string{"john.li REJECT"}},
		"networks":      {rules: configured(t, "mynetworks"), refused: []string{"john.li x"}},
		"local aliases": {rules: configured(t, "alias_maps"), refused: []string{"john.li x", "a@john.li x"}},
		"user ids":      {rules: configured(t, "virtual_uid_maps"), refused: []string{"a@john.li 1000"}},
		"TLS policy":    {rules: configured(t, "smtp_tls_policy_maps"), refused: []string{"john.li none"}},
		"unlisted":      {rules: configured(t, "future_maps"), refused: []string{"john.li x", "a@john.li x"}},
		"also unlisted": {rules: configured(t, "relay_domains", "future_maps"), refused: []string{"john.li x"}},
		"guessed aliases": {
			rules:   tenant.Guessed(catalog.Named("virtual_alias_maps")),
			allowed: []string{"a@john.li x@other.test"},
			refused: []string{"john.li x"},
		},
		"unknown": {
			rules:   tenant.Guessed(catalog.Entry{}),
			allowed: []string{"john.li OK", "john.li REJECT go away!", "john.li smtp:[mx.john.li]", "a@john.li x@other.test"},
			refused: []string{"john.li x@other.test", "john.li OK x%other.test", "john.li local:", "a@john.li permit_mynetworks, x"},
		},
	}
	for name, tt := range tests {
		check := func(entry string) error {
			key, value, _ := strings.Cut(entry, " ")
			return tt.rules.Check([]byte(key), nil, []byte(value))
		}
		for _, entry := range tt.allowed {
			if err := check(entry); err != nil {
				t.Errorf("%s: %q is refused: %v", name, entry, err)
			}
		}
		refused := tt.refused
		for _, value := range neverAllowed {
			refused = append(refused, "a@john.li "+value)
		}
		for _, entry := range refused {
			err := check(entry)
			if err == nil || strings.Contains(err.Error(), "john") {
				t.Errorf("%s: %q: got %v, want a refusal that quotes nothing", name, entry, err)
			}
		}
	}
}

// TestRules_Delete ensures that a tenant can delete any entry of its own, but not the alias of a local user.
func TestRules_Delete(t *testing.T) {
	for _, rules := range []tenant.Rules{configured(t, "virtual_alias_maps"), tenant.Guessed(catalog.Entry{})} {
		if err := rules.Check([]byte("a@john.li"), []byte("|command"), nil); err != nil {
			t.Error(err)
		}
		if rules.Check([]byte("john.li"), []byte("john@site.test"), nil) == nil {
			t.Error("the alias of the local user john.li can be deleted")
		}
	}
}
