package check

import (
	"slices"
	"strings"

	"postraft/ops/route/conf"
)

// A role is what a daemon uses a table for. A table can have several.
type role int

const (
	roleOther           role = iota // nothing is known about its keys and values
	roleAliases                     // addresses, and the recipients that replace them
	roleLocalAliases                // aliases(5)
	roleRecipients                  // the valid addresses of an address class
	roleDomains                     // the domains of an address class
	roleTransport                   // transport(5)
	roleTransportChoice             // other keys than those of transport(5), with the same values
	roleAccess                      // access(5)
	rolePostscreen                  // postscreen_access_list
	roleContent                     // header_checks(5) in cleanup(8)
	roleOutboundContent             // header_checks(5) in smtp(8) and lmtp(8)
	roleNetworks                    // mynetworks
	roleCanonical                   // canonical(5) for senders too, so a target need not be a recipient
	roleRelocated                   // relocated(5)
	roleBCC                         // addresses, and the recipient of a copy
	roleRelayhost                   // senders, and their next hops
	roleTLSPolicy                   // smtp_tls_policy_maps
)

// The parameters that this package treats specially.
const (
	virtualAliasMaps    = "virtual_alias_maps"
	myDestination       = "mydestination"
	virtualAliasDomains = "virtual_alias_domains"
	relayDomains        = "relay_domains"
)

// domainClasses are the parameters that list the domains of an address class, in the order in which Postfix tries them.
var domainClasses = []string{myDestination, virtualAliasDomains, "virtual_mailbox_domains", relayDomains}

// A use is one place in which a daemon opens a raft table.
type use struct {
	conf.TableUse
	role    role
	service *conf.Service
}

// roleOf returns the role that a table has in one place.
func roleOf(table conf.TableUse) role {
	if table.InPipeline {
		return roleOther
	}
	if table.Restriction != "" {
		return roleAccess
	}

	// The parameters for address probes default to the ordinary ones.
	parameter := strings.TrimPrefix(table.Parameter, "address_verify_")
	switch parameter {
	case virtualAliasMaps, "recipient_canonical_maps":
		return roleAliases
	case "alias_maps":
		return roleLocalAliases
	case "local_recipient_maps", "virtual_mailbox_maps", "relay_recipient_maps":
		return roleRecipients
	case myDestination, virtualAliasDomains, "virtual_mailbox_domains", relayDomains:
		return roleDomains
	case "transport_maps":
		return roleTransport
	case "sender_dependent_default_transport_maps", "mailbox_transport_maps", "fallback_transport_maps":
		return roleTransportChoice
	case "postscreen_access_list":
		return rolePostscreen
	case "mynetworks":
		return roleNetworks
	case "canonical_maps":
		return roleCanonical
	case "relocated_maps":
		return roleRelocated
	case "sender_bcc_maps", "recipient_bcc_maps":
		return roleBCC
	case "sender_dependent_relayhost_maps":
		return roleRelayhost
	case "smtp_tls_policy_maps", "lmtp_tls_policy_maps":
		return roleTLSPolicy
	}

	switch {
	case !strings.HasSuffix(parameter, "_checks"):
		return roleOther
	case strings.HasPrefix(parameter, "smtp_"), strings.HasPrefix(parameter, "lmtp_"):
		return roleOutboundContent
	default:
		return roleContent
	}
}

// hasRole reports whether one of the uses has one of some roles.
func hasRole(uses []use, wanted ...role) bool {
	for i := range uses {
		if slices.Contains(wanted, uses[i].role) {
			return true
		}
	}
	return false
}

// hasRestriction reports whether one of the uses is that of an access table in one of some restrictions.
func hasRestriction(uses []use, names ...string) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return slices.Contains(names, u.Restriction) })
}

// hasParameter reports whether one of the uses is that of a parameter.
func hasParameter(uses []use, parameter string) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return u.Parameter == parameter })
}
