package route_test

import "testing"

// TestTrace_Transports ensures that the address class, transport(5) and relocated(5) choose the destination.
func TestTrace_Transports(t *testing.T) {
	runCases(t, []traceCase{
		{
			name: "domains in a file",
			params: params{
				"relay_domains": "/domains",
				"mydestination": "!/domains a.test",
			},
			files: map[string]string{"/domains": "# a comment\nb.test a.test\n"},
			to:    "x@a.test",
			want:  accepted("x@a.test relay:a.test"),
		},
		{
			name:   "domains in a table",
			params: params{"relay_domains": "hash:domains"},
			tables: tables{"hash:domains": {"a.test": ""}},
			to:     "x@a.test",
			want:   accepted("x@a.test relay:a.test"),
		},
		{
			name:   "relayhost",
			params: params{"relayhost": "[smart]"},
			to:     "x@relay.test",
			want:   accepted("x@relay.test relay:[smart]"),
		},
		{
			name:   "relayhost is not for final destinations",
			params: params{"relayhost": "[smart]"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name: "sender-dependent relayhost",
			params: params{
				"relayhost":                       "[smart]",
				"sender_dependent_relayhost_maps": "hash:hosts",
			},
			tables: tables{"hash:hosts": {"@far.test": "[own]"}},
			to:     "x@relay.test",
			from:   "bob@far.test",
			want:   accepted("x@relay.test relay:[own]"),
		},
		{
			name:   "sender-dependent relayhost without a sender",
			params: params{"sender_dependent_relayhost_maps": "hash:hosts"},
			to:     "x@relay.test",
			want:   accepted("x@relay.test relay:relay.test").skipping("sender_dependent_relayhost_maps"),
		},
		{
			name:   "transport for the null sender",
			params: params{"sender_dependent_default_transport_maps": "hash:senders"},
			tables: tables{"hash:senders": {"<>": "bounces"}},
			to:     "x@far.test",
			from:   "<>",
			client: "192.0.2.1",
			want:   accepted("x@far.test bounces:far.test"),
		},
		{
			name: "entry with only a transport",
			params: params{
				"transport_maps":    "hash:transport",
				"virtual_transport": "virtual:store",
			},
			tables: tables{"hash:transport": {"box.test": "lmtp:"}},
			to:     "ann@box.test",
			want:   accepted("ann@box.test lmtp:box.test"),
		},
		{
			name:   "entry with only a next hop",
			params: params{"transport_maps": "hash:transport"},
			tables: tables{"hash:transport": {"box.test": ":store"}},
			to:     "ann@box.test",
			want:   accepted("ann@box.test virtual:store"),
		},
		{
			name:   "error transport",
			params: params{"transport_maps": "hash:transport"},
			tables: tables{"hash:transport": {"box.test": "error:"}},
			to:     "ann@box.test",
			want:   rejected("550 5.1.1 <ann@box.test>: Recipient address rejected: Address is undeliverable"),
		},
		{
			name:   "retry transport",
			params: params{"transport_maps": "hash:transport"},
			tables: tables{"hash:transport": {"box.test": "retry:4.4.1 soon"}},
			to:     "ann@box.test",
			want:   deferred("450 4.4.1 <ann@box.test>: Recipient address rejected: soon"),
		},
		{
			name:   "relocated user",
			params: params{"relocated_maps": "hash:moved"},
			tables: tables{"hash:moved": {"ann@box.test": "ann@far.test"}},
			to:     "ann@box.test",
			want:   rejected("550 5.1.6 <ann@box.test>: Recipient address rejected: User has moved to ann@far.test"),
		},
		{
			name: "relocated user without the prefix",
			params: params{
				"relocated_maps":          "hash:moved",
				"relocated_prefix_enable": "no",
			},
			tables: tables{"hash:moved": {"ann@box.test": "ann@far.test"}},
			to:     "ann@box.test",
			want:   rejected("550 5.2.0 <ann@box.test>: Recipient address rejected: Mailbox is unavailable"),
		},
		{
			name:   "class without a transport",
			params: params{"virtual_transport": ""},
			to:     "ann@box.test",
			want:   deferred("451 4.3.0 <ann@box.test>: Temporary lookup failure"),
		},
	})
}

// TestTrace_Delivery ensures that the trace reports what becomes of a message after it has been accepted.
func TestTrace_Delivery(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "content filter",
			params: params{"content_filter": "scan:[filter]"},
			to:     "ann@box.test",
			want:   accepted("ann@box.test scan:[filter]"),
		},
		{
			name:   "alias to an unknown alias",
			tables: tables{"hash:virtual": {"ann@alias.test": "x@alias.test"}},
			to:     "ann@alias.test",
			want: accepted("x@alias.test error:5.1.1 User unknown in virtual alias table").
				mentioning("cannot deliver it to x@alias.test"),
		},
		{
			name:   "alias to a malformed address",
			tables: tables{"hash:virtual": {"ann@alias.test": "x@far..test"}},
			to:     "ann@alias.test",
			want:   accepted("x@far..test error:5.1.3 bad address syntax"),
		},
		{
			name:   "alias to an unknown mailbox",
			params: params{"virtual_transport": "lmtp:store"},
			tables: tables{"hash:virtual": {"ann@alias.test": "x@box.test"}},
			to:     "ann@alias.test",
			want:   accepted("x@box.test lmtp:store").ending("x@box.test lmtp:store delivered unlisted-recipient"),
		},
		{
			name:   "unreadable mailbox table behind an alias",
			params: params{"virtual_mailbox_maps": unreadableTable},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox).mentioning("permission denied"),
		},
		{
			name:   "resolver failure behind an alias",
			params: params{"transport_maps": failingTable},
			to:     "ann@alias.test",
			want:   accepted("ann@box.test retry:4.3.0 address resolver failure").mentioning("keeps it in the queue"),
		},
		{
			name:   "defer_transports",
			params: params{"defer_transports": "virtual"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).mentioning("keeps it in the queue for ann@box.test"),
		},
		{
			name:   "transport missing from master.cf",
			params: params{"virtual_transport": "dovecot"},
			to:     "ann@box.test",
			want:   accepted("ann@box.test dovecot:box.test").ending("ann@box.test dovecot:box.test deferred unknown-transport"),
		},
		{
			name:   "local alias",
			params: params{"alias_maps": "hash:aliases"},
			tables: tables{"hash:aliases": {"root": "admin"}},
			to:     "root@local.test",
			want:   accepted("root@local.test local:local.test").mentioning("root is a local alias for admin"),
		},
		{
			name:   "unreadable local aliases",
			params: params{"alias_maps": unreadableTable},
			to:     "root@local.test",
			want:   accepted("root@local.test local:local.test").mentioning("permission denied"),
		},
		{
			name: "double bounce",
			to:   "double-bounce@local.test",
			want: accepted("double-bounce@local.test discard:undeliverable postmaster notification discarded"),
		},
	})
}
