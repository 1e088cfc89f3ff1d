package route_test

import "testing"

// TestTrace_VirtualAliases ensures that aliases are expanded as virtual(5) describes, within Postfix's limits.
func TestTrace_VirtualAliases(t *testing.T) {
	runCases(t, []traceCase{
		{
			name: "nested aliases",
			to:   "team@alias.test",
			want: accepted(annsMailbox, "bob@box.test virtual:box.test"),
		},
		{
			name: "address extension",
			to:   "ann+x@alias.test",
			want: accepted("ann+x@box.test virtual:box.test"),
		},
		{
			name:   "address extension not propagated",
			params: params{"propagate_unmatched_extensions": "canonical"},
			to:     "ann+x@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name: "mailing list role is not split",
			params: params{
				"recipient_delimiter":          "-",
				"show_user_unknown_table_name": "no",
			},
			to:   "ann-request@alias.test",
			want: rejected("550 5.1.1 <ann-request@alias.test>: Recipient address rejected: User unknown"),
		},
		{
			name:   "whole domain",
			tables: tables{"hash:virtual": {"@alias.test": "@box.test"}},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "display names and duplicates",
			tables: tables{"hash:virtual": {"ann@alias.test": "\"Lee, Ann\" <ann@box.test>, ANN@box.test"}},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "member without a domain",
			tables: tables{"hash:virtual": {"ann@alias.test": "root"}},
			to:     "ann@alias.test",
			want:   accepted("root@local.test local:local.test"),
		},
		{
			name:   "alias that lists itself",
			tables: tables{"hash:virtual": {"ann@box.test": "ann@box.test, bob@box.test"}},
			to:     "ann@box.test",
			want:   accepted(annsMailbox, "bob@box.test virtual:box.test"),
		},
		{
			name: "loop",
			tables: tables{"hash:virtual": {
				"ann@alias.test": "bob@alias.test",
				"bob@alias.test": "ann@alias.test",
			}},
			to:   "ann@alias.test",
			want: deferred("451 4.6.0 Alias expansion error"),
		},
		{
			name:   "at the recursion limit",
			params: params{"virtual_alias_recursion_limit": "2"},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "over the recursion limit",
			params: params{"virtual_alias_recursion_limit": "2"},
			to:     "team@alias.test",
			want:   deferred("451 4.6.0 Alias expansion error"),
		},
		{
			name:   "over the expansion limit",
			params: params{"virtual_alias_expansion_limit": "1"},
			to:     "team@alias.test",
			want:   deferred("451 4.6.0 Alias expansion error"),
		},
		{
			name:   "over the address length limit",
			params: params{"virtual_alias_address_length_limit": "11"},
			to:     "ann@alias.test",
			want:   deferred("451 4.6.0 Alias expansion error"),
		},
		{
			name:   "value without an address",
			tables: tables{"hash:virtual": {"ann@alias.test": ","}},
			to:     "ann@alias.test",
			want:   deferred("451 4.3.0 Error: queue file write error"),
		},
		{
			name:   "no_address_mappings",
			params: params{"receive_override_options": "no_address_mappings"},
			tables: tables{"hash:virtual": {"ann@box.test": "bob@box.test"}},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "pattern table ignores partial keys",
			params: params{"virtual_alias_maps": "regexp:virtual"},
			tables: tables{"regexp:virtual": {"@box.test": "bob@box.test"}},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "unionmap",
			params: params{"virtual_alias_maps": "unionmap:{hash:virtual, hash:more}"},
			tables: tables{"hash:more": {"ann@alias.test": "bob@box.test"}},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox, "bob@box.test virtual:box.test"),
		},
		{
			name:   "pipemap",
			params: params{"virtual_alias_maps": "pipemap:{hash:virtual, hash:more}"},
			tables: tables{"hash:more": {"ann@box.test": "bob@box.test"}},
			to:     "ann@alias.test",
			want:   accepted("bob@box.test virtual:box.test"),
		},
	})
}

// TestTrace_Rewriting ensures that the standard form, canonical tables and masquerading are applied before aliases.
func TestTrace_Rewriting(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "myorigin from a file",
			params: params{"myorigin": "/etc/mailname"},
			files:  map[string]string{"/etc/mailname": "box.test\n"},
			to:     "ann",
			want:   accepted(annsMailbox),
		},
		{
			name: "append_dot_mydomain",
			params: params{
				"append_dot_mydomain": "yes",
				"mydomain":            "test",
			},
			to:   "ann@box",
			want: accepted(annsMailbox),
		},
		{
			name: "trailing dot",
			to:   "ann@box.test.",
			want: accepted(annsMailbox),
		},
		{
			name: "canonical tables in order",
			params: params{
				"recipient_canonical_maps": "hash:first",
				"canonical_maps":           "hash:second",
			},
			tables: tables{
				"hash:first": {"a@box.test": "b@box.test"},
				"hash:second": {
					"b@box.test": "c@box.test",
					"c@box.test": "ann@alias.test",
				},
			},
			to:   "a@box.test",
			want: accepted(annsMailbox),
		},
		{
			name: "masquerading",
			params: params{
				"masquerade_domains": "relay.test",
				"masquerade_classes": "envelope_recipient",
			},
			to:   "x@sub.relay.test",
			want: accepted("x@relay.test relay:relay.test"),
		},
		{
			name: "subdomain excluded from masquerading",
			params: params{
				"masquerade_domains": "!sub.relay.test relay.test",
				"masquerade_classes": "envelope_recipient",
			},
			to:   "x@sub.relay.test",
			want: accepted("x@sub.relay.test relay:sub.relay.test"),
		},
	})
}

// TestTrace_AutomaticBCC ensures that each source of automatic BCC recipients adds its copy.
func TestTrace_AutomaticBCC(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "always_bcc",
			params: params{"always_bcc": "bob@box.test"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox, "bob@box.test virtual:box.test"),
		},
		{
			name:   "recipient before alias expansion",
			params: params{"recipient_bcc_maps": "hash:bcc"},
			tables: tables{"hash:bcc": {"ann@alias.test": "bob@box.test"}},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox, "bob@box.test virtual:box.test"),
		},
		{
			name: "sender after canonical mapping",
			params: params{
				"sender_bcc_maps":       "hash:bcc",
				"sender_canonical_maps": "hash:canonical",
			},
			tables: tables{
				"hash:canonical": {"x@far.test": "y@far.test"},
				"hash:bcc":       {"y@far.test": "bob@box.test"},
			},
			to:   "ann@box.test",
			from: "x@far.test",
			want: accepted("bob@box.test virtual:box.test", annsMailbox),
		},
		{
			name:   "sender not given",
			params: params{"sender_bcc_maps": "hash:bcc"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).skipping("sender_bcc_maps"),
		},
		{
			name:   "lookup failure",
			params: params{"recipient_bcc_maps": failingTable},
			to:     "ann@box.test",
			want:   deferred("451 4.3.0 Error: queue file write error"),
		},
	})
}

// TestTrace_QuotedMembers ensures that a quoted or escaped "@", "%" or "!" is a part of a name, unless the resolver may look between quotes.
func TestTrace_QuotedMembers(t *testing.T) {
	const account = "bob@box.test@local.test local:local.test"
	var cases []traceCase
	for _, test := range []struct{ value, literal, dequoted string }{
		{value: `bob\@box.test`, literal: account, dequoted: "bob@box.test virtual:box.test"},
		{value: `"bob@box.test"`, literal: account, dequoted: "bob@box.test virtual:box.test"},
		{value: `"bob@box.test"%local.test`, literal: account, dequoted: "bob@box.test virtual:box.test"},
		{value: `local.test!bob\@box.test`, literal: account, dequoted: "bob@box.test virtual:box.test"},
		{value: `"a b%far.test"`, literal: "a b%far.test@local.test local:local.test", dequoted: "a b@far.test smtp:far.test"},
		{value: `"a b!c%far.test"`, literal: "a b!c%far.test@local.test local:local.test", dequoted: "a b!c@far.test smtp:far.test"},
		{value: `"bob%box.test"`, literal: "bob@box.test virtual:box.test", dequoted: "bob@box.test virtual:box.test"},
	} {
		for setting, recipient := range map[string]string{"no": test.literal, "yes": test.dequoted} {
			cases = append(cases, traceCase{
				name:   test.value + " " + setting,
				params: params{"resolve_dequoted_address": setting},
				tables: tables{"hash:virtual": {"ann@alias.test": test.value}},
				to:     "ann@alias.test",
				want:   accepted(recipient),
			})
		}
	}
	runCases(t, cases)
}
