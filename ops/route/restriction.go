package route

import (
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
)

// warnIfReject is the prefix that makes the next restriction log its rejection instead of enforcing it.
const warnIfReject = "warn_if_reject"

// A restrictionList is one of the smtpd_*_restrictions parameters of postconf(5).
type restrictionList struct {
	parameter string

	// defaultCheck is the restriction that is implied by a table without a preceding restriction name. Postfix has none
	// for the DATA and end-of-data lists, so theirs are names that abort the trace as unknown restrictions.
	defaultCheck string
}

// The lists that apply to an incoming message. smtpServer decides their order.
var (
	clientRestrictions = restrictionList{
		parameter:    "smtpd_client_restrictions",
		defaultCheck: "check_client_access",
	}
	heloRestrictions = restrictionList{
		parameter:    "smtpd_helo_restrictions",
		defaultCheck: "check_helo_access",
	}
	senderRestrictions = restrictionList{
		parameter:    "smtpd_sender_restrictions",
		defaultCheck: "check_sender_access",
	}
	relayRestrictions = restrictionList{
		parameter:    "smtpd_relay_restrictions",
		defaultCheck: "check_recipient_access",
	}
	recipientRestrictions = restrictionList{
		parameter:    "smtpd_recipient_restrictions",
		defaultCheck: "check_recipient_access",
	}
	dataRestrictions = restrictionList{
		parameter:    "smtpd_data_restrictions",
		defaultCheck: "check_data_access",
	}
	endOfDataRestrictions = restrictionList{
		parameter:    "smtpd_end_of_data_restrictions",
		defaultCheck: "check_end_of_data_access",
	}
)

// A scope is the context in which a restriction is evaluated. A restriction class, or a list of restrictions in an
// access table, inherits the scope of the restriction that led to it.
type scope struct {
	list     restrictionList // the top-level list that is being evaluated
	subject  subject         // what a rejection names
	warnOnly bool            // warn_if_reject applies
	depth    int             // the number of enclosing lists
}

// A restriction is one element of a restriction list.
type restriction struct {
	scope
	name     string // in lower case, because the names of built-in restrictions are case-insensitive
	spelling string // the name as written, because the names of restriction classes are case-sensitive
	argument string // the table, server or DNS list, for a restriction that takes one
}

// parseRestrictions splits text into restrictions, each of which gets its own copy of sc.
func parseRestrictions(text string, sc scope) []restriction {
	var restrictions []restriction
	for {
		r := restriction{scope: sc}

		var word string
		word, text = dict.NextWord(text)
		for strings.EqualFold(word, warnIfReject) {
			r.warnOnly = true
			word, text = dict.NextWord(text)
		}

		switch {
		case word == "":
			return restrictions
		case isTableName(word):
			r.spelling = sc.list.defaultCheck
			r.argument = word
		case takesArgument(word):
			r.spelling = word
			r.argument, text = dict.NextWord(text)
		default:
			r.spelling = word
		}
		r.name = strings.ToLower(r.spelling)
		restrictions = append(restrictions, r)
	}
}

// isTableName reports whether Postfix takes a word in a restriction list for a type:name table.
func isTableName(word string) bool {
	return strings.Contains(word, ":")
}

// tableOrDNSListPattern matches the restrictions that are followed by an access table or by the domain of a DNS list.
var tableOrDNSListPattern = regexp.MustCompile(`^(check_\w+_access|reject_(rbl|rhsbl)\w*|permit_(dns|rhs)wl_client)$`)

// takesArgument reports whether the word after a restriction name belongs to that restriction.
func takesArgument(name string) bool {
	name = strings.ToLower(name)
	return name == "check_policy_service" || name == "sleep" || tableOrDNSListPattern.MatchString(name)
}

// A restrictionKind groups the built-in restrictions by the information that they need.
type restrictionKind int

const (
	notBuiltIn           restrictionKind = iota // a restriction class, or a name that the model does not know
	genericRestriction                          // needs nothing from the session
	clientRestriction                           // needs the client's name or IP address
	heloRestriction                             // needs the HELO name or the TLS state, which a Mail does not provide
	senderRestriction                           // needs the sender address
	recipientRestriction                        // needs the recipient address

	// A neutralRestriction never decides anything for the session that the model assumes: a well-behaved client that
	// has not authenticated sends one message to one recipient.
	neutralRestriction
)

// builtInRestrictions gives the kind of each restriction in postconf(5), including obsolete names that Postfix still
// accepts.
var builtInRestrictions = map[string]restrictionKind{
	"check_policy_service": genericRestriction,
	"defer":                genericRestriction,
	"defer_if_permit":      genericRestriction,
	"defer_if_reject":      genericRestriction,
	"permit":               genericRestriction,
	"reject":               genericRestriction,

	"check_client_a_access":                   clientRestriction,
	"check_client_access":                     clientRestriction,
	"check_client_mx_access":                  clientRestriction,
	"check_client_ns_access":                  clientRestriction,
	"check_reverse_client_hostname_a_access":  clientRestriction,
	"check_reverse_client_hostname_access":    clientRestriction,
	"check_reverse_client_hostname_mx_access": clientRestriction,
	"check_reverse_client_hostname_ns_access": clientRestriction,
	"permit_dnswl_client":                     clientRestriction,
	"permit_inet_interfaces":                  clientRestriction,
	"permit_mynetworks":                       clientRestriction,
	"permit_rhswl_client":                     clientRestriction,
	"reject_rbl":                              clientRestriction,
	"reject_rbl_client":                       clientRestriction,
	"reject_rhsbl_client":                     clientRestriction,
	"reject_rhsbl_reverse_client":             clientRestriction,
	"reject_unknown_client":                   clientRestriction,
	"reject_unknown_client_hostname":          clientRestriction,
	"reject_unknown_reverse_client_hostname":  clientRestriction,

	"check_helo_a_access":           heloRestriction,
	"check_helo_access":             heloRestriction,
	"check_helo_mx_access":          heloRestriction,
	"check_helo_ns_access":          heloRestriction,
	"reject_invalid_helo_hostname":  heloRestriction,
	"reject_invalid_hostname":       heloRestriction,
	"reject_non_fqdn_helo_hostname": heloRestriction,
	"reject_non_fqdn_hostname":      heloRestriction,
	"reject_plaintext_session":      heloRestriction,
	"reject_rhsbl_helo":             heloRestriction,
	"reject_unknown_helo_hostname":  heloRestriction,
	"reject_unknown_hostname":       heloRestriction,

	"check_sender_a_access":                        senderRestriction,
	"check_sender_access":                          senderRestriction,
	"check_sender_mx_access":                       senderRestriction,
	"check_sender_ns_access":                       senderRestriction,
	"reject_known_sender_login_mismatch":           senderRestriction,
	"reject_non_fqdn_sender":                       senderRestriction,
	"reject_rhsbl_sender":                          senderRestriction,
	"reject_sender_login_mismatch":                 senderRestriction,
	"reject_unauthenticated_sender_login_mismatch": senderRestriction,
	"reject_unknown_address":                       senderRestriction,
	"reject_unknown_sender_domain":                 senderRestriction,
	"reject_unlisted_sender":                       senderRestriction,
	"reject_unverified_sender":                     senderRestriction,

	"check_recipient_a_access":        recipientRestriction,
	"check_recipient_access":          recipientRestriction,
	"check_recipient_maps":            recipientRestriction,
	"check_recipient_mx_access":       recipientRestriction,
	"check_recipient_ns_access":       recipientRestriction,
	"defer_unauth_destination":        recipientRestriction,
	"permit_auth_destination":         recipientRestriction,
	"permit_mx_backup":                recipientRestriction,
	"reject_non_fqdn_recipient":       recipientRestriction,
	"reject_rhsbl_recipient":          recipientRestriction,
	"reject_unauth_destination":       recipientRestriction,
	"reject_unknown_recipient_domain": recipientRestriction,
	"reject_unlisted_recipient":       recipientRestriction,
	"reject_unverified_recipient":     recipientRestriction,

	"check_ccert_access":                         neutralRestriction,
	"check_etrn_access":                          neutralRestriction,
	"check_sasl_access":                          neutralRestriction,
	"permit_sasl_authenticated":                  neutralRestriction,
	"permit_tls_all_clientcerts":                 neutralRestriction,
	"permit_tls_clientcerts":                     neutralRestriction,
	"reject_authenticated_sender_login_mismatch": neutralRestriction,
	"reject_multi_recipient_bounce":              neutralRestriction,
	"reject_unauth_pipelining":                   neutralRestriction,
	"sleep":                                      neutralRestriction,
}

// looksBuiltIn reports whether a lower-case name follows the naming scheme of Postfix's restrictions. If such a name is
// not in builtInRestrictions, it may belong to another version of Postfix.
func looksBuiltIn(name string) bool {
	return strings.HasPrefix(name, "check_") || strings.HasPrefix(name, "permit_") || strings.HasPrefix(name, "reject_")
}

// restrictsRelaying reports whether the restriction list or class in a parameter contains a restriction that can refuse
// to relay mail (has_required in smtpd_check.c). It adds the parameters that it reads to visited, to break cycles.
func restrictsRelaying(cfg *config, parameter string, visited map[string]bool) bool {
	visited[parameter] = true
	words := cfg.words(parameter)
	classes := cfg.words("smtpd_restriction_classes")

	for i := 0; i < len(words); i++ {
		word := words[i]
		switch strings.ToLower(word) {
		case warnIfReject:
			i++ // The next restriction only logs a warning, so it does not count.
		case "permit":
			return false
		case "reject_unauth_destination", "defer_unauth_destination", "check_relay_domains",
			"reject", "defer", "defer_if_permit":
			return true
		default:
			isUnvisitedClass := slices.Contains(classes, word) && !visited[word]
			if isUnvisitedClass && restrictsRelaying(cfg, word, visited) {
				return true
			}
		}
	}
	return false
}
