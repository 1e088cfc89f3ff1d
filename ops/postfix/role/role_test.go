package role_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
)

// TestFromUses ensures that each place in main.cf gives its role, and that the most specific of several places wins.
func TestFromUses(t *testing.T) {
	for places, want := range map[string]string{
		"alias_maps":      "alias_maps",
		"transport_maps":  "transport_maps",
		"sender_bcc_maps": "sender_bcc_maps",
		"future_maps":     "",

		"relay_domains,relay_recipient_maps":              "relay_recipient_maps",
		"relay_recipient_maps,virtual_alias_maps":         "virtual_alias_maps",
		"relay_recipient_maps,virtual_mailbox_maps":       "virtual_mailbox_maps",
		"smtpd_sender_restrictions check_client_access":   "check_client_access",
		"one check_client_access,two check_sender_access": "check_sender_access",
	} {
		var uses []catalog.Use
		for place := range strings.SplitSeq(places, ",") {
			parameter, restriction, _ := strings.Cut(place, " ")
			uses = append(uses, catalog.Use{Parameter: parameter, Restriction: restriction})
		}
		if got := role.FromUses(uses); !reflect.DeepEqual(got, catalog.Named(want)) {
			t.Errorf("%s: got %v, want %v", places, got, want)
		}
	}
}

// TestGuessFrom ensures that a role is guessed only if more than half of the values fit it.
func TestGuessFrom(t *testing.T) {
	for values, want := range map[string]string{
		"":                                 "",
		"OK|ok":                            "relay_recipient_maps",
		"OK|OK|REJECT":                     "check_sender_access",
		"smtp:[relay]|error:gone|text":     "transport_maps",
		"a@example.com, b@example.com":     "virtual_alias_maps",
		"team: a@example.com;":             "virtual_alias_maps",
		"a@example.com|b@example.com|x|yz": "",
	} {
		entries := func(yield func(key, value []byte) bool) {
			for value := range strings.SplitSeq(values, "|") {
				if !yield([]byte("key"), []byte(value)) {
					return
				}
			}
		}
		if got := role.GuessFrom(entries); !reflect.DeepEqual(got, catalog.Named(want)) {
			t.Errorf("%s: got %v, want %v", values, got, want)
		}
	}
}

// TestIsAddress ensures that what Postfix understands is accepted, and that the usual mistakes are refused.
func TestIsAddress(t *testing.T) {
	valid := []string{"ann@example.com", "@example.com", "root@localhost", "ann@[192.0.2.1]"}
	invalid := []string{"ann", "ann@example", "a@example.com, b@example.com"}
	for _, value := range slices.Concat(valid, invalid) {
		if got := role.IsAddress(value); got != slices.Contains(valid, value) {
			t.Errorf("IsAddress(%q) = %v", value, got)
		}
	}
}

// TestSplitRecipients ensures that a list is not split inside a name, a comment or quotes.
func TestSplitRecipients(t *testing.T) {
	for list, want := range map[string][]string{
		"a@x.test b@x.test;c@x.test":       {"a@x.test", "b@x.test", "c@x.test"},
		`"Doe, Jo" <jo@x.test>,, b@x.test`: {`"Doe, Jo" <jo@x.test>`, "b@x.test"},
		"a@x.test (one, two)\nroot":        {"a@x.test (one, two)", "root"},
		`"|/bin/cat -u", root`:             {`"|/bin/cat -u"`, "root"},
		"root ann,\r\n\r\n(nobody)":        {"root", "ann", "(nobody)"},
		"Ann <a@x.test> Bo <b@x.test>":     {"Ann <a@x.test>", "Bo <b@x.test>"},
	} {
		if got := role.SplitRecipients(list); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", list, got, want)
		}
	}
}
