package catalog

import "slices"

// This file is the catalog itself. Its facts come from postconf(5) and the source of Postfix. A parameter that only supplies the
// default of others, such as default_delivery_status_filter, needs no row.

// A row gives the same entry to some parameters or restrictions.
type row struct {
	names []string
	entry Entry
}

// The daemons that accept proxy:.
var (
	cleanup    = Reader{Program: "cleanup"}
	flush      = Reader{Program: "flush"}
	lmtp       = Reader{Program: "lmtp"}
	local      = Reader{Program: "local"}
	pipe       = Reader{Program: "pipe"}
	postscreen = Reader{Program: "postscreen"}
	qmqpd      = Reader{Program: "qmqpd"}
	rewrite    = Reader{Program: "trivial-rewrite"}
	smtp       = Reader{Program: "smtp"}
	smtpd      = Reader{Program: "smtpd"}
	tlsmgr     = Reader{Program: "tlsmgr"}
	tlsproxy   = Reader{Program: "tlsproxy"}
	verify     = Reader{Program: "verify"}
	virtual    = Reader{Program: "virtual"}
)

// The programs that need a file.
var (
	localDirectly   = Reader{Program: "local", Proxy: RefusesProxy}
	virtualDirectly = Reader{Program: "virtual", Proxy: RefusesProxy}
	postdrop        = Reader{Program: "postdrop", Proxy: RunsAsCaller}
	postqueue       = Reader{Program: "postqueue", Proxy: RunsAsCaller}
	sendmail        = Reader{Program: "sendmail", Proxy: RunsAsCaller}
	standaloneSMTP  = Reader{Program: StandaloneSMTP, Proxy: RunsAsCaller}
)

var rows = slices.Concat(commonRows, clientRows(smtp, "ehlo"), clientRows(lmtp, "lhlo"))

var commonRows = []row{
	// Clients.
	{
		names: []string{"mynetworks"},
		entry: Entry{Role: Networks, Keys: HostKeys, Values: Ignored, IsList: true, Readers: []Reader{smtpd, postscreen}},
	},
	{
		names: []string{"permit_mx_backup_networks", "local_header_rewrite_clients"},
		entry: Entry{Keys: HostKeys, Values: Ignored, IsList: true, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"smtpd_authorized_xclient_hosts", "smtpd_authorized_xforward_hosts", "smtpd_authorized_verp_clients",
			"smtpd_client_event_limit_exceptions", "smtpd_forbid_bare_newline_exclusions", "smtpd_sasl_exceptions_networks",
			"debug_peer_list"},
		entry: Entry{Keys: HostKeys, Values: Ignored, IsList: true, Readers: []Reader{smtpd, standaloneSMTP}},
	},
	{
		names: []string{"qmqpd_authorized_clients"},
		entry: Entry{Keys: HostKeys, Values: Ignored, IsList: true, Readers: []Reader{qmqpd}},
	},
	{
		names: []string{"relay_clientcerts"},
		entry: Entry{Keys: HostKeys, Values: Ignored, Readers: []Reader{smtpd}},
	},

	// The domains of the address classes, in the order in which Postfix tries them.
	{
		names: []string{"mydestination"}, // Every daemon opens it when it starts (resolve_local_init).
		entry: Entry{
			Role:    Domains,
			Keys:    DomainKeys,
			Values:  Ignored,
			Tenant:  OwnEntries,
			IsList:  true,
			Readers: []Reader{rewrite, standaloneSMTP},
		},
	},
	{
		names: []string{"virtual_alias_domains", "virtual_mailbox_domains"},
		entry: Entry{Role: Domains, Keys: DomainKeys, Values: Ignored, Tenant: OwnEntries, IsList: true, Readers: []Reader{rewrite}},
	},
	{
		names: []string{"relay_domains"},
		entry: Entry{Role: Domains, Keys: DomainKeys, Values: Ignored, Tenant: OwnEntries, IsList: true, Readers: []Reader{smtpd, rewrite}},
	},

	// The valid recipients of the address classes.
	{
		names: []string{"local_recipient_maps"},
		entry: Entry{
			Role:    Recipients,
			Keys:    AddressKeys,
			Values:  Ignored,
			Miss:    RejectsRecipient,
			Class:   "mydestination",
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd},
		},
	},
	{
		names: []string{"virtual_mailbox_maps"},
		entry: Entry{
			Role:    Recipients,
			Keys:    AddressKeys,
			Values:  MailboxPath,
			Miss:    RejectsRecipient,
			Class:   "virtual_mailbox_domains",
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd, virtualDirectly},
		},
	},
	{
		names: []string{"relay_recipient_maps"},
		entry: Entry{
			Role:    Recipients,
			Keys:    AddressKeys,
			Values:  Ignored,
			Miss:    RejectsRecipient,
			Class:   "relay_domains",
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd},
		},
	},
	{
		names: []string{"virtual_alias_maps"},
		entry: Entry{
			Role:    Aliases,
			Keys:    AddressKeys,
			Values:  AddressList,
			Miss:    RejectsRecipient,
			Class:   "virtual_alias_domains",
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd, cleanup},
		},
	},

	// Other tables of addresses.
	{
		names: []string{"canonical_maps"},
		entry: Entry{
			Role:    Canonical,
			Keys:    AddressKeys,
			Values:  OneAddress,
			Miss:    MayReject,
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd, cleanup},
		},
	},
	{
		names: []string{"sender_canonical_maps"},
		entry: Entry{Keys: AddressKeys, Values: OneAddress, Tenant: OwnEntries, Readers: []Reader{smtpd, cleanup}},
	},
	{
		names: []string{"recipient_canonical_maps"},
		entry: Entry{
			Role:    Aliases,
			Keys:    AddressKeys,
			Values:  OneAddress,
			Miss:    MayReject,
			Tenant:  OwnEntries,
			Readers: []Reader{smtpd, cleanup},
		},
	},
	{
		names: []string{"sender_bcc_maps", "recipient_bcc_maps"},
		entry: Entry{Role: BCC, Keys: AddressKeys, Values: OneAddress, Tenant: OwnEntries, Readers: []Reader{cleanup}},
	},
	{
		names: []string{"relocated_maps"},
		entry: Entry{Role: Relocated, Keys: AddressKeys, Tenant: OwnEntries, Readers: []Reader{rewrite}},
	},
	{
		names: []string{"smtpd_sender_login_maps"},
		entry: Entry{Keys: AddressKeys, Values: LoginList, Miss: RejectsLogin, Tenant: OwnEntries, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"masquerade_exceptions"},
		entry: Entry{Keys: UserKeys, Values: Ignored, IsList: true, Readers: []Reader{cleanup}},
	},

	// Routing.
	{
		names: []string{"transport_maps", "address_verify_transport_maps"},
		entry: Entry{
			Role:           Transport,
			Keys:           TransportKeys,
			Values:         TransportNextHop,
			Tenant:         OwnEntries,
			NoSubstitution: true,
			Readers:        []Reader{rewrite},
		},
	},
	{
		names: []string{"sender_dependent_relayhost_maps", "address_verify_sender_dependent_relayhost_maps"},
		entry: Entry{
			Role:           Delivery,
			Keys:           AddressKeys,
			Values:         NextHopOrDunno,
			Tenant:         OwnEntries,
			NoSubstitution: true,
			Readers:        []Reader{rewrite},
		},
	},
	{
		names: []string{"sender_dependent_default_transport_maps", "address_verify_sender_dependent_default_transport_maps"},
		entry: Entry{
			Role:           Delivery,
			Keys:           AddressKeys,
			Values:         TransportOrDunno,
			Tenant:         OwnEntries,
			NoSubstitution: true,
			Readers:        []Reader{rewrite},
		},
	},

	// The restrictions of smtpd(8).
	{
		names: []string{"check_recipient_access"},
		entry: Entry{Role: Access, Keys: RecipientKeys, Values: AccessAction, Tenant: OwnEntries, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"check_sender_access"},
		entry: Entry{Role: Access, Keys: SenderKeys, Values: AccessAction, Tenant: OwnRejections, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"check_sasl_access"},
		entry: Entry{Role: Access, Keys: UserKeys, Values: AccessAction, Tenant: OwnRejections, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"check_etrn_access"},
		entry: Entry{Role: Access, Keys: DomainKeys, Values: AccessAction, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"check_client_access", "check_reverse_client_hostname_access", "check_helo_access", "check_ccert_access",
			"check_client_a_access", "check_client_mx_access", "check_client_ns_access", "check_reverse_client_hostname_a_access",
			"check_reverse_client_hostname_mx_access", "check_reverse_client_hostname_ns_access", "check_helo_a_access",
			"check_helo_mx_access", "check_helo_ns_access", "check_sender_a_access", "check_sender_mx_access", "check_sender_ns_access",
			"check_recipient_a_access", "check_recipient_mx_access", "check_recipient_ns_access"},
		entry: Entry{Role: Access, Keys: HostKeys, Values: AccessAction, Readers: []Reader{smtpd}},
	},

	// The SMTP dialog, and the content of messages.
	{
		names: []string{"rbl_reply_maps"},
		entry: Entry{Keys: DomainKeys, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"smtpd_discard_ehlo_keyword_address_maps", "smtpd_milter_maps", "smtpd_tls_loglevel_maps"},
		entry: Entry{Keys: HostKeys, Readers: []Reader{smtpd, standaloneSMTP}},
	},
	{
		names: []string{"smtpd_command_filter", "smtpd_dns_reply_filter", "smtpd_reject_footer_maps", "smtpd_reject_filter_maps"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{smtpd, standaloneSMTP}},
	},
	{
		names: []string{"smtpd_noop_commands", "smtpd_forbidden_commands", "smtpd_sasl_mechanism_filter", "parent_domain_matches_subdomains"},
		entry: Entry{Keys: TextKeys, Values: Ignored, IsList: true, Readers: []Reader{smtpd, standaloneSMTP}},
	},
	{
		names: []string{"smtpd_log_access_permit_actions"},
		entry: Entry{Keys: TextKeys, Values: Ignored, IsList: true, Readers: []Reader{smtpd}},
	},
	{
		names: []string{"tls_server_sni_maps"},
		entry: Entry{Keys: DomainKeys, Values: PrivateKeys, Readers: []Reader{smtpd, tlsproxy}},
	},
	{
		names: []string{"header_checks", "mime_header_checks", "nested_header_checks", "body_checks", "milter_header_checks"},
		entry: Entry{Role: Content, Keys: TextKeys, Values: ContentAction, Readers: []Reader{cleanup}},
	},

	// postscreen(8).
	{
		names: []string{"postscreen_access_list"},
		entry: Entry{
			Role:    Postscreen,
			Keys:    HostKeys,
			Values:  PostscreenAction,
			IsList:  true,
			Readers: []Reader{{Program: "postscreen", Proxy: AdmitsOnFailure}},
		},
	},
	{
		names: []string{"postscreen_dnsbl_reply_map"},
		entry: Entry{Keys: DomainKeys, Readers: []Reader{{Program: "postscreen", Proxy: ExitsOnFailure}}},
	},
	{
		names: []string{"postscreen_allowlist_interfaces"},
		entry: Entry{Keys: HostKeys, Values: Ignored, IsList: true, Readers: []Reader{postscreen}},
	},
	{
		names: []string{"postscreen_discard_ehlo_keyword_address_maps", "postscreen_tls_loglevel_maps"},
		entry: Entry{Keys: HostKeys, Readers: []Reader{postscreen}},
	},
	{
		names: []string{"postscreen_command_filter", "postscreen_reject_footer_maps"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{postscreen}},
	},
	{
		names: []string{"postscreen_forbidden_commands"},
		entry: Entry{Keys: TextKeys, Values: Ignored, IsList: true, Readers: []Reader{postscreen}},
	},

	// Delivery on this host.
	{
		names: []string{"alias_maps"},
		entry: Entry{Role: LocalAliases, Keys: UserKeys, Values: LocalTargets, Readers: []Reader{localDirectly}},
	},
	{
		names: []string{"mailbox_command_maps"},
		entry: Entry{Keys: UserKeys, Values: Command, Readers: []Reader{localDirectly}},
	},
	{
		names: []string{"mailbox_transport_maps", "fallback_transport_maps"},
		entry: Entry{Role: Delivery, Keys: UserKeys, Values: TransportOrDunno, NoSubstitution: true, Readers: []Reader{local}},
	},
	{
		names: []string{"virtual_uid_maps", "virtual_gid_maps"},
		entry: Entry{Keys: AddressKeys, Readers: []Reader{virtualDirectly}},
	},
	{
		names: []string{"local_delivery_status_filter"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{local}},
	},
	{
		names: []string{"virtual_delivery_status_filter"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{virtual}},
	},
	{
		names: []string{"pipe_delivery_status_filter"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{pipe}},
	},

	// Caches.
	{
		names: []string{"address_verify_map"},
		entry: Entry{Values: SharedCache, Readers: []Reader{verify}},
	},
	{
		names: []string{"postscreen_cache_map"},
		entry: Entry{Keys: HostKeys, Values: SharedCache, Readers: []Reader{postscreen}},
	},
	{
		names: []string{"smtpd_tls_session_cache_database", "smtp_tls_session_cache_database", "lmtp_tls_session_cache_database"},
		entry: Entry{Values: HostCache, Readers: []Reader{tlsmgr}},
	},

	// Commands, and the rest.
	{
		names: []string{"authorized_submit_users"},
		entry: Entry{Keys: UserKeys, Values: Ignored, IsList: true, Readers: []Reader{sendmail, postdrop}},
	},
	{
		names: []string{"local_login_sender_maps"},
		entry: Entry{Keys: UserKeys, Readers: []Reader{postdrop}},
	},
	{
		names: []string{"authorized_flush_users", "authorized_mailq_users"},
		entry: Entry{Keys: UserKeys, Values: Ignored, IsList: true, Readers: []Reader{postqueue}},
	},
	{
		names: []string{"fast_flush_domains"},
		entry: Entry{Keys: DomainKeys, Values: Ignored, Tenant: OwnEntries, IsList: true, Readers: []Reader{flush, postqueue, standaloneSMTP}},
	},
	{
		names: []string{"use_srv_lookup"},
		entry: Entry{Keys: TextKeys, Values: Ignored, IsList: true, Readers: []Reader{smtp, lmtp}},
	},
	{
		names: []string{"tlsproxy_client_policy_maps", "tlsproxy_client_per_site"},
		entry: Entry{Keys: DomainKeys, Readers: []Reader{tlsproxy}},
	},
	{
		names: []string{"non_bdb_custom_mapping"},
		entry: Entry{Keys: TextKeys, Readers: []Reader{{Program: "postmap", Proxy: OpensTooEarly}}},
	},
}

// clientRows returns the rows of smtp(8) or lmtp(8). The names of their parameters differ only in the prefix, and in the command
// with which the client greets.
func clientRows(client Reader, greeting string) []row {
	own := []row{
		{
			names: []string{"generic_maps"},
			entry: Entry{Keys: AddressKeys, Values: OneAddress, Tenant: OwnEntries, Readers: []Reader{client}},
		},
		{
			names: []string{"sasl_password_maps"},
			entry: Entry{Keys: AddressKeys, Values: Password, Readers: []Reader{client}},
		},
		{
			names: []string{"sasl_auth_cache_name"},
			entry: Entry{Values: SharedCache, Readers: []Reader{client}},
		},
		{
			names: []string{"sasl_mechanism_filter"},
			entry: Entry{Keys: TextKeys, Values: Ignored, IsList: true, Readers: []Reader{client}},
		},
		{
			names: []string{"tls_policy_maps"},
			entry: Entry{Role: Delivery, Keys: DomainKeys, Values: TLSPolicy, Readers: []Reader{client}},
		},
		{
			names: []string{"tls_per_site", "tls_loglevel_maps"},
			entry: Entry{Keys: DomainKeys, Readers: []Reader{client}},
		},
		{
			names: []string{"connection_cache_destinations", "requiretls_policy"},
			entry: Entry{Keys: DomainKeys, IsList: true, Readers: []Reader{client}},
		},
		{
			names: []string{"header_checks", "mime_header_checks", "nested_header_checks", "body_checks"},
			entry: Entry{Role: Content, Keys: TextKeys, Values: OutboundAction, Readers: []Reader{client}},
		},
		{
			names: []string{"reply_filter", "dns_reply_filter", "delivery_status_filter"},
			entry: Entry{Keys: TextKeys, Readers: []Reader{client}},
		},
		{
			names: []string{"pix_workaround_maps", "discard_" + greeting + "_keyword_address_maps"},
			entry: Entry{Keys: HostKeys, Readers: []Reader{client}},
		},
	}
	for _, row := range own {
		for i, name := range row.names {
			row.names[i] = client.Program + "_" + name
		}
	}
	return own
}
