package wording

import "slices"

// This file says what a table does for mail. That follows from how Postfix uses it: from the parameter in main.cf that names the table,
// such as virtual_alias_maps, or from the restriction in front of it, such as check_sender_access.

// A tableUse has the words for some parameters or restrictions.
type tableUse struct {
	names       []string
	description string
}

// tableUses is in the order of precedence, because a table of aliases often lists domains and recipients too.
var tableUses = []tableUse{
	{names: []string{"virtual_alias_maps"}, description: "Aliases, lists and forwards"},
	{names: []string{"alias_maps"}, description: "Aliases for the accounts on the relays"},
	{names: []string{"virtual_mailbox_maps"}, description: "Addresses that have a mailbox"},
	{names: []string{"relay_recipient_maps", "local_recipient_maps"}, description: "Addresses for which mail is accepted"},
	{names: []string{"transport_maps", "address_verify_transport_maps"}, description: "Which server gets the mail for a domain or an address"},
	{names: []string{"virtual_mailbox_domains"}, description: "Domains whose addresses have mailboxes"},
	{names: []string{"virtual_alias_domains"}, description: "Domains whose addresses are all forwarded"},
	{names: []string{"relay_domains"}, description: "Domains whose mail is passed on to another server"},
	{names: []string{"mydestination"}, description: "Domains whose mail is delivered on the relays"},
	{names: []string{"relocated_maps"}, description: "People who have moved: senders are told the new address"},
	{names: []string{"canonical_maps"}, description: "Addresses that are replaced by others, as sender and as recipient"},
	{names: []string{"recipient_canonical_maps"}, description: "Recipients whose address is replaced by another"},
	{names: []string{"sender_canonical_maps"}, description: "Senders whose address is replaced by another"},
	{names: []string{"smtp_generic_maps", "lmtp_generic_maps"}, description: "Addresses that are replaced when mail leaves the relays"},
	{names: []string{"masquerade_exceptions"}, description: "Senders who keep the host name in their address"},
	{names: []string{"recipient_bcc_maps"}, description: "Who gets a blind copy of the mail for an address"},
	{names: []string{"sender_bcc_maps"}, description: "Who gets a blind copy of the mail from an address"},
	{names: []string{"smtpd_sender_login_maps", "local_login_sender_maps"}, description: "Who may send mail under which address"},
	{names: []string{"check_sender_access"}, description: "Blocked and allowed senders"},
	{names: []string{"check_recipient_access"}, description: "Addresses that are protected, blocked or open to everybody"},
	{names: []string{"check_client_access", "check_reverse_client_hostname_access"}, description: "Blocked and allowed sending servers"},
	{names: []string{"postscreen_access_list"}, description: "Sending servers that are let in or turned away before the spam tests"},
	{names: []string{"check_helo_access"}, description: "Blocked and allowed names with which a sending server greets"},
	{names: []string{"check_sasl_access"}, description: "Logins that may or may not send mail"},
	{names: []string{"mynetworks"}, description: "Trusted computers, which may send mail to anybody"},
	{names: []string{"relay_clientcerts", "check_ccert_access"}, description: "Sending servers that are recognized by their certificate"},
	{
		names:       []string{"header_checks", "mime_header_checks", "nested_header_checks", "milter_header_checks"},
		description: "Filters incoming mail by its headers, such as the subject",
	},
	{names: []string{"body_checks"}, description: "Filters incoming mail by its text"},
	{
		names:       []string{"smtp_header_checks", "smtp_mime_header_checks", "smtp_nested_header_checks", "smtp_body_checks"},
		description: "Edits outgoing mail by its headers or its text",
	},
	{
		names:       []string{"sender_dependent_relayhost_maps", "sender_dependent_default_transport_maps"},
		description: "Which server takes the outgoing mail of a sender",
	},
	{names: []string{"mailbox_transport_maps", "fallback_transport_maps", "mailbox_command_maps"}, description: "How mail reaches an account on the relays"},
	{names: []string{"virtual_uid_maps", "virtual_gid_maps"}, description: "Which account owns the files of a mailbox"},
	{names: []string{"smtp_tls_policy_maps", "smtp_tls_per_site", "lmtp_tls_policy_maps"}, description: "Domains whose mail must be sent encrypted"},
	{names: []string{"tls_server_sni_maps"}, description: "The certificates that the relays show to sending servers"},
	{names: []string{"smtp_sasl_password_maps", "lmtp_sasl_password_maps"}, description: "Passwords with which the relays send mail through other servers"},
	{names: []string{"address_verify_map"}, description: "Remembers which addresses exist; Postfix fills it"},
	{names: []string{"postscreen_cache_map"}, description: "Remembers which sending servers have passed the spam tests; Postfix fills it"},
	{names: []string{"rbl_reply_maps", "postscreen_dnsbl_reply_map"}, description: "What a sender on a public block list is told"},
	{names: []string{"smtpd_milter_maps"}, description: "Which filters check the mail from a sending server"},
}

// TableUse says what a table does for mail, given the parameters and restrictions that name it. It returns "" if none of them is known.
func TableUse(names []string) string {
	for _, use := range tableUses {
		if slices.ContainsFunc(use.names, func(name string) bool { return slices.Contains(names, name) }) {
			return use.description
		}
	}
	return ""
}
