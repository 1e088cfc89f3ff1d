// Package restriction parses the restriction lists of smtpd(8), which SMTPD_ACCESS_README describes.
package restriction

import (
	"strings"

	"postraft/dict"
)

// warnIfReject is the prefix that makes the next restriction log its rejection instead of enforcing it.
const warnIfReject = "warn_if_reject"

// A List is one of the smtpd_*_restrictions parameters of postconf(5).
type List struct {
	Parameter string

	// defaultCheck is the restriction that is implied by a table without a preceding restriction name. It is empty if the
	// list has none.
	defaultCheck string
}

// The lists of smtpd(8).
var (
	ClientList = List{
		Parameter:    "smtpd_client_restrictions",
		defaultCheck: "check_client_access",
	}
	HeloList = List{
		Parameter:    "smtpd_helo_restrictions",
		defaultCheck: "check_helo_access",
	}
	SenderList = List{
		Parameter:    "smtpd_sender_restrictions",
		defaultCheck: "check_sender_access",
	}
	RelayList = List{
		Parameter:    "smtpd_relay_restrictions",
		defaultCheck: "check_recipient_access",
	}
	RecipientList = List{
		Parameter:    "smtpd_recipient_restrictions",
		defaultCheck: "check_recipient_access",
	}
	ETRNList = List{
		Parameter:    "smtpd_etrn_restrictions",
		defaultCheck: "check_etrn_access",
	}
	DataList      = List{Parameter: "smtpd_data_restrictions"}
	EndOfDataList = List{Parameter: "smtpd_end_of_data_restrictions"}
)

// Lists returns all lists of smtpd(8).
func Lists() []List {
	return []List{ClientList, HeloList, SenderList, RelayList, RecipientList, DataList, EndOfDataList, ETRNList}
}

// A Restriction is one element of a list.
type Restriction struct {
	Kind     Kind
	Name     string // in lower case, because the names of built-in restrictions are case-insensitive
	Spelling string // the name as written, because the names of restriction classes are case-sensitive
	Argument string // the table, server or DNS list, for a restriction that takes one
	WarnOnly bool   // warn_if_reject precedes the restriction
}

// Parse splits text into restrictions. The text is the value of the list, or of a class or an access table that the list
// leads to.
func (l List) Parse(text string) []Restriction {
	var restrictions []Restriction
	for {
		var r Restriction
		r.Spelling, text = dict.NextWord(text)
		for strings.EqualFold(r.Spelling, warnIfReject) {
			r.WarnOnly = true
			r.Spelling, text = dict.NextWord(text)
		}
		if r.Spelling == "" {
			return restrictions
		}

		if strings.Contains(r.Spelling, ":") && l.defaultCheck != "" {
			r.Argument = r.Spelling
			r.Spelling = l.defaultCheck
		}
		r.Name = strings.ToLower(r.Spelling)
		r.Kind = builtIn[r.Name]
		if r.Argument == "" && r.takesArgument() {
			r.Argument, text = dict.NextWord(text)
		}
		restrictions = append(restrictions, r)
	}
}

// TakesTable reports whether the argument of the restriction is an access(5) table.
func (r Restriction) TakesTable() bool {
	return r.Kind != NotBuiltIn && strings.HasSuffix(r.Name, "_access")
}

// LacksArgument reports whether the restriction needs a table or a server, and is not followed by one.
func (r Restriction) LacksArgument() bool {
	needsOne := r.TakesTable() || r.Name == "check_policy_service"
	return needsOne && !strings.Contains(r.Argument, ":")
}

// takesArgument reports whether the next word belongs to the restriction. A class takes none, whatever its name.
func (r Restriction) takesArgument() bool {
	switch r.Name {
	case "check_policy_service", "sleep", "reject_rbl", "reject_rbl_client", "permit_dnswl_client", "permit_rhswl_client":
		return true
	default:
		return r.TakesTable() || (r.Kind != NotBuiltIn && strings.HasPrefix(r.Name, "reject_rhsbl_"))
	}
}

// A Kind groups the built-in restrictions by the information that they need.
type Kind int

// The kinds of restrictions.
const (
	NotBuiltIn Kind = iota // a restriction class, or a name that this package does not know
	Generic                // needs nothing from the session
	Client                 // needs the client's name or IP address
	Login                  // needs the SASL login
	Helo                   // needs the HELO name
	Sender                 // needs the sender address
	Recipient              // needs the recipient address

	// A Neutral restriction never decides anything about a well-behaved client without a certificate that sends one
	// message to one recipient.
	Neutral
)

// builtIn gives the kind of each restriction of Postfix up to version 3.11, including obsolete names.
var builtIn = map[string]Kind{
	"check_policy_service":     Generic,
	"defer":                    Generic,
	"defer_if_permit":          Generic,
	"defer_if_reject":          Generic,
	"permit":                   Generic,
	"reject":                   Generic,
	"reject_plaintext_session": Generic,

	"check_sasl_access":         Login,
	"permit_sasl_authenticated": Login,

	"check_client_a_access":                   Client,
	"check_client_access":                     Client,
	"check_client_mx_access":                  Client,
	"check_client_ns_access":                  Client,
	"check_reverse_client_hostname_a_access":  Client,
	"check_reverse_client_hostname_access":    Client,
	"check_reverse_client_hostname_mx_access": Client,
	"check_reverse_client_hostname_ns_access": Client,
	"permit_dnswl_client":                     Client,
	"permit_inet_interfaces":                  Client,
	"permit_mynetworks":                       Client,
	"permit_rhswl_client":                     Client,
	"reject_maps_rbl":                         Client,
	"reject_rbl":                              Client,
	"reject_rbl_client":                       Client,
	"reject_rhsbl_client":                     Client,
	"reject_rhsbl_reverse_client":             Client,
	"reject_unknown_client":                   Client,
	"reject_unknown_client_hostname":          Client,
	"reject_unknown_reverse_client_hostname":  Client,

	"check_helo_a_access":           Helo,
	"check_helo_access":             Helo,
	"check_helo_mx_access":          Helo,
	"check_helo_ns_access":          Helo,
	"permit_naked_ip_address":       Helo,
	"reject_invalid_helo_hostname":  Helo,
	"reject_invalid_hostname":       Helo,
	"reject_non_fqdn_helo_hostname": Helo,
	"reject_non_fqdn_hostname":      Helo,
	"reject_rhsbl_helo":             Helo,
	"reject_unknown_helo_hostname":  Helo,
	"reject_unknown_hostname":       Helo,

	"check_sender_a_access":                        Sender,
	"check_sender_access":                          Sender,
	"check_sender_mx_access":                       Sender,
	"check_sender_ns_access":                       Sender,
	"reject_authenticated_sender_login_mismatch":   Sender,
	"reject_known_sender_login_mismatch":           Sender,
	"reject_non_fqdn_sender":                       Sender,
	"reject_rhsbl_sender":                          Sender,
	"reject_sender_login_mismatch":                 Sender,
	"reject_unauthenticated_sender_login_mismatch": Sender,
	"reject_unknown_address":                       Sender,
	"reject_unknown_sender_domain":                 Sender,
	"reject_unlisted_sender":                       Sender,
	"reject_unverified_sender":                     Sender,

	"check_recipient_a_access":        Recipient,
	"check_recipient_access":          Recipient,
	"check_recipient_maps":            Recipient,
	"check_recipient_mx_access":       Recipient,
	"check_recipient_ns_access":       Recipient,
	"check_relay_domains":             Recipient,
	"defer_unauth_destination":        Recipient,
	"permit_auth_destination":         Recipient,
	"permit_mx_backup":                Recipient,
	"reject_non_fqdn_recipient":       Recipient,
	"reject_rhsbl_recipient":          Recipient,
	"reject_unauth_destination":       Recipient,
	"reject_unknown_recipient_domain": Recipient,
	"reject_unlisted_recipient":       Recipient,
	"reject_unverified_recipient":     Recipient,

	"check_ccert_access":            Neutral,
	"check_etrn_access":             Neutral,
	"permit_tls_all_clientcerts":    Neutral,
	"permit_tls_clientcerts":        Neutral,
	"reject_multi_recipient_bounce": Neutral,
	"reject_unauth_pipelining":      Neutral,
	"sleep":                         Neutral,
}
