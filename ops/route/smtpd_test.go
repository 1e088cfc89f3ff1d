package route_test

import (
	"testing"

	"postraft/ops/route"
)

// TestTrace_RecipientValidation ensures that each address class accepts only the recipients that exist in it.
func TestTrace_RecipientValidation(t *testing.T) {
	runCases(t, []traceCase{
		{
			name: "unknown local user",
			to:   "x@local.test",
			want: rejected("550 5.1.1 <x@local.test>: Recipient address rejected: User unknown in local recipient table"),
		},
		{
			name: "unknown alias",
			to:   "x@alias.test",
			want: rejected("550 5.1.1 <x@alias.test>: Recipient address rejected: User unknown in virtual alias table"),
		},
		{
			name: "unknown mailbox",
			to:   "x@box.test",
			want: rejected("550 5.1.1 <x@box.test>: Recipient address rejected: User unknown in virtual mailbox table"),
		},
		{
			name: "unknown relay recipient",
			params: params{
				"relay_recipient_maps":         "hash:empty",
				"show_user_unknown_table_name": "no",
			},
			to:   "x@relay.test",
			want: rejected("550 5.1.1 <x@relay.test>: Recipient address rejected: User unknown"),
		},
		{
			name: "relay domain without a recipient table",
			to:   "x@sub.relay.test",
			want: accepted("x@sub.relay.test relay:sub.relay.test"),
		},
		{
			name: "reserved local part",
			to:   "mailer-daemon@local.test",
			want: accepted("mailer-daemon@local.test local:local.test"),
		},
		{
			name:   "postmaster without a domain",
			params: params{"smtpd_client_restrictions": "reject"},
			to:     "postmaster",
			want:   accepted("postmaster@local.test local:local.test"),
		},
		{
			name:   "soft_bounce",
			params: params{"soft_bounce": "yes"},
			to:     "x@box.test",
			want:   deferred("450 4.1.1 <x@box.test>: Recipient address rejected: User unknown in virtual mailbox table"),
		},
		{
			name:   "lookup failure",
			params: params{"virtual_mailbox_maps": failingTable},
			to:     "ann@box.test",
			want:   deferred("451 4.3.0 <ann@box.test>: Temporary lookup failure"),
		},
		{
			name:   "empty value",
			tables: tables{"hash:mailboxes": {"ann@box.test": ""}},
			to:     "ann@box.test",
			want:   deferred("451 4.3.0 <ann@box.test>: Temporary lookup failure"),
		},
		{
			name: "malformed recipient",
			to:   "-ann@box.test",
			want: rejected("501 5.1.3 Bad recipient address syntax"),
		},
		{
			name: "malformed sender",
			to:   "ann@box.test",
			from: "bob@far..test",
			want: rejected("501 5.1.7 Bad sender address syntax"),
		},
		{
			name:   "non-ASCII domain without SMTPUTF8",
			params: params{"smtputf8_enable": "no"},
			to:     "ann@bücher.test",
			want:   rejected("501 5.1.3 Bad recipient address syntax"),
		},
		{
			name:   "unlisted sender",
			params: params{"smtpd_reject_unlisted_sender": "yes"},
			to:     "ann@box.test",
			from:   "x@box.test",
			want:   rejected("550 5.1.0 <x@box.test>: Sender address rejected: User unknown in virtual mailbox table"),
		},
	})
}

// TestTrace_RelayControl ensures that only clients in mynetworks may send to other domains.
func TestTrace_RelayControl(t *testing.T) {
	runCases(t, []traceCase{
		{
			name: "outside client",
			to:   "x@far.test",
			want: rejected("554 5.7.1 <x@far.test>: Relay access denied"),
		},
		{
			name:   "IPv6 client in mynetworks",
			to:     "x@far.test",
			client: "2001:db8::1",
			want:   accepted("x@far.test smtp:far.test"),
		},
		{
			name:   "excluded client",
			params: params{"mynetworks": "!192.0.2.7 192.0.2.0/24"},
			to:     "x@far.test",
			client: "192.0.2.7",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied"),
		},
		{
			name:   "client name in mynetworks",
			params: params{"mynetworks": "far.test"},
			to:     "x@far.test",
			client: "mx.far.test[203.0.113.5]",
			want:   accepted("x@far.test smtp:far.test"),
		},
		{
			name:   "client name not given",
			params: params{"mynetworks": "far.test"},
			to:     "x@far.test",
			client: "203.0.113.5",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied").skipping("an entry for the name of the client"),
		},
		{
			name:   "the defer lookup of a healthy relay",
			params: params{"smtpd_relay_restrictions": "check_recipient_access proxy:raft:postraft.defer, reject_unauth_destination"},
			to:     "x@far.test",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied"),
		},
		{
			name:   "defer_unauth_destination",
			params: params{"smtpd_relay_restrictions": "defer_unauth_destination"},
			to:     "x@far.test",
			want:   deferred("454 4.7.1 <x@far.test>: Relay access denied"),
		},
		{
			name:   "permit_auth_destination",
			params: params{"smtpd_relay_restrictions": "permit_auth_destination reject"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "open relay",
			params: params{"smtpd_relay_restrictions": "warn_if_reject reject permit reject"},
			to:     "ann@box.test",
			want:   deferred("").because(route.CauseInvalidConfig).mentioning("prevents an open relay"),
		},
		{
			name: "relay control in a class",
			params: params{
				"smtpd_relay_restrictions":  "closed",
				"smtpd_restriction_classes": "closed",
				"closed":                    "reject_unauth_destination",
			},
			to:   "ann@box.test",
			want: accepted(annsMailbox),
		},
	})
}

// TestTrace_Restrictions ensures that restriction lists are evaluated as SMTPD_ACCESS_README describes.
func TestTrace_Restrictions(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "reject",
			params: params{"smtpd_recipient_restrictions": "REJECT"},
			to:     "ann@box.test",
			want:   rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied"),
		},
		{
			name: "permit ends only its own list",
			params: params{
				"smtpd_recipient_restrictions": "permit reject",
				"smtpd_data_restrictions":      "defer",
			},
			to:   "ann@box.test",
			want: deferred("450 4.3.2 <DATA>: Data command rejected: Try again later"),
		},
		{
			name:   "warn_if_reject covers one restriction",
			params: params{"smtpd_recipient_restrictions": "warn_if_reject reject defer"},
			to:     "ann@box.test",
			want:   deferred("450 4.3.2 <ann@box.test>: Recipient address rejected: Try again later").mentioning("only logs"),
		},
		{
			name: "warn_if_reject covers a whole class",
			params: params{
				"smtpd_recipient_restrictions": "warn_if_reject strict",
				"smtpd_restriction_classes":    "strict",
				"strict":                       "defer reject",
			},
			to:   "ann@box.test",
			want: accepted(annsMailbox),
		},
		{
			name:   "defer_if_permit outlives its list",
			params: params{"smtpd_client_restrictions": "defer_if_permit"},
			to:     "ann@box.test",
			want:   deferred("450 4.7.0 <unknown[unknown]>: Client host rejected: defer_if_permit requested"),
		},
		{
			name:   "defer_if_reject",
			params: params{"smtpd_recipient_restrictions": "defer_if_reject reject"},
			to:     "ann@box.test",
			want:   deferred("450 4.7.0 <ann@box.test>: Recipient address rejected: defer_if_reject requested"),
		},
		{
			name: "defer_if_reject ends with its list",
			params: params{
				"smtpd_sender_restrictions":    "defer_if_reject",
				"smtpd_recipient_restrictions": "reject",
			},
			to:   "ann@box.test",
			want: rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied"),
		},
		{
			name: "recipient check before RCPT TO",
			params: params{
				"smtpd_delay_reject":        "no",
				"smtpd_client_restrictions": "check_recipient_access hash:access",
			},
			tables: tables{"hash:access": {"box.test": "REJECT"}},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name: "reply code out of range",
			params: params{
				"smtpd_recipient_restrictions": "reject",
				"reject_code":                  "250",
			},
			to:   "ann@box.test",
			want: deferred("450 4.7.1 Service unavailable"),
		},
		{
			name: "class that names itself",
			params: params{
				"smtpd_recipient_restrictions": "loop",
				"smtpd_restriction_classes":    "loop",
				"loop":                         "loop",
			},
			to:   "ann@box.test",
			want: deferred("451 4.3.5 Server configuration error"),
		},
		{
			name:   "missing table argument",
			params: params{"smtpd_recipient_restrictions": "check_recipient_access"},
			to:     "ann@box.test",
			want:   deferred("451 4.3.5 Server configuration error"),
		},
		{
			name:   "restriction of another Postfix version",
			params: params{"smtpd_recipient_restrictions": "reject_future", "mail_version": "3.20.1"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).dependingOn("reject_future"),
		},
		{
			name:   "sender without a qualified domain",
			params: params{"smtpd_sender_restrictions": "reject_non_fqdn_sender"},
			to:     "ann@box.test",
			from:   "bob@host",
			want:   rejected("504 5.5.2 <bob@host>: Sender address rejected: need fully-qualified address"),
		},
		{
			name:   "null sender",
			params: params{"smtpd_sender_restrictions": "reject_non_fqdn_sender hash:access"},
			tables: tables{"hash:access": {"<>": "REJECT"}},
			to:     "ann@box.test",
			from:   "<>",
			want:   rejected("554 5.7.1 <>: Sender address rejected: Access denied"),
		},
		{
			name: "sender that belongs to a login",
			params: params{
				"smtpd_sender_restrictions": "reject_sender_login_mismatch",
				"smtpd_sasl_auth_enable":    "yes",
				"smtpd_sender_login_maps":   "hash:mailboxes",
			},
			to:   "ann@box.test",
			from: "bob@box.test",
			want: rejected("553 5.7.1 <bob@box.test>: Sender address rejected: not logged in"),
		},
		{
			name:   "recipient status for a sender",
			params: params{"smtpd_sender_restrictions": "hash:access"},
			tables: tables{"hash:access": {"far.test": "REJECT 5.1.1 gone"}},
			to:     "ann@box.test",
			from:   "bob@far.test",
			want:   rejected("554 5.1.7 <bob@far.test>: Sender address rejected: gone"),
		},
		{
			name:   "address status for a client",
			params: params{"smtpd_client_restrictions": "hash:access"},
			tables: tables{"hash:access": {"203.0.113": "REJECT 5.1.1 gone"}},
			to:     "ann@box.test",
			client: "mx.far.test[203.0.113.5]",
			want:   rejected("554 5.0.0 <mx.far.test[203.0.113.5]>: Client host rejected: gone"),
		},
	})
}

// TestTrace_SkippedChecks ensures that a check that cannot be evaluated is named, and makes the outcome unknown
// only if it could change it.
func TestTrace_SkippedChecks(t *testing.T) {
	const policyService = "check_policy_service unix:grey"
	runCases(t, []traceCase{
		{
			name:   "policy service before an acceptance",
			params: params{"smtpd_recipient_restrictions": policyService},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).dependingOn(policyService),
		},
		{
			name:   "policy service that could permit",
			params: params{"smtpd_recipient_restrictions": policyService + " reject"},
			to:     "ann@box.test",
			want:   rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied").dependingOn(policyService),
		},
		{
			name: "policy service in an earlier list",
			params: params{
				"smtpd_client_restrictions":    policyService,
				"smtpd_recipient_restrictions": "reject",
			},
			to:   "ann@box.test",
			want: rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied").skipping(policyService),
		},
		{
			name:   "DNS list",
			params: params{"smtpd_client_restrictions": "reject_rbl_client key.list.test"},
			to:     "ann@box.test",
			client: "mx.far.test[203.0.113.5]",
			want:   accepted(annsMailbox).dependingOn("reject_rbl_client"),
		},
		{
			name:   "DNS list that only warns",
			params: params{"smtpd_client_restrictions": "warn_if_reject reject_rbl_client list.test"},
			to:     "ann@box.test",
			client: "mx.far.test[203.0.113.5]",
			want:   accepted(annsMailbox).skipping("reject_rbl_client"),
		},
		{
			name:   "DNS list without a client",
			params: params{"smtpd_client_restrictions": "reject_rbl_client list.test"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).skipping("reject_rbl_client"),
		},
		{
			name:   "sender domain in the DNS",
			params: params{"smtpd_sender_restrictions": "reject_unknown_sender_domain"},
			to:     "ann@box.test",
			from:   "bob@far.test",
			want:   accepted(annsMailbox).dependingOn("reject_unknown_sender_domain"),
		},
		{
			name:   "relay domain in the DNS",
			params: params{"smtpd_recipient_restrictions": "reject_unknown_recipient_domain"},
			to:     "x@relay.test",
			want:   accepted("x@relay.test relay:relay.test").skipping("reject_unknown_recipient_domain"),
		},
		{
			name: "sender and HELO name not given",
			params: params{
				"smtpd_helo_restrictions":   "hash:access",
				"smtpd_sender_restrictions": "hash:access",
			},
			to:   "ann@box.test",
			want: accepted(annsMailbox).skipping("check_helo_access", "check_sender_access"),
		},
		{
			name: "TLS, milters and content",
			params: params{
				"smtpd_tls_security_level": "encrypt",
				"smtpd_milters":            "unix:dkim",
				"header_checks":            "regexp:headers",
			},
			to:   "ann@box.test",
			want: accepted(annsMailbox).skipping("mandatory TLS", "smtpd_milters", "header_checks"),
		},
		{
			name:   "postscreen",
			params: params{"postscreen_dnsbl_action": "enforce", "postscreen_dnsbl_sites": "list.test"},
			master: postscreenServices,
			to:     "ann@box.test",
			client: "mx.far.test[203.0.113.5]",
			want:   accepted(annsMailbox).dependingOn("postscreen"),
		},
		{
			name:   "postscreen for a client in mynetworks",
			params: params{"postscreen_dnsbl_action": "enforce", "postscreen_dnsbl_sites": "list.test"},
			master: postscreenServices,
			to:     "ann@box.test",
			client: "192.0.2.1",
			want:   accepted(annsMailbox),
		},
	})
}
