package route

import (
	"cmp"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/route/internal/smtp"
)

// Transports that have a special meaning. For error, retry and discard, the next hop is the text of the diagnostic.
const (
	transportError   = "error"   // bounces the message
	transportRetry   = "retry"   // leaves the message in the queue
	transportDiscard = "discard" // drops the message
)

// An addressClass is one of the five kinds of domain in ADDRESS_CLASS_README, with the parameters that configure it. A
// parameter name is empty if the class has no such parameter.
type addressClass struct {
	domainsParameter    string // lists the domains in the class
	transportParameter  string // gives the default transport
	recipientsParameter string // names the tables of valid recipients
	rejectCodeParameter string // gives the reply code for other recipients

	includesSubdomains bool   // the list of domains can match a parent domain
	description        string // completes the sentence "example.com is ..."
	tableName          string // completes Postfix's "User unknown in ... table"
}

// The address classes. A domain that none of the first four lists is in the default class.
var (
	localClass = addressClass{
		domainsParameter:    "mydestination",
		transportParameter:  "local_transport",
		recipientsParameter: "local_recipient_maps",
		rejectCodeParameter: "unknown_local_recipient_reject_code",
		description:         "a domain of this host",
		tableName:           "local recipient",
	}
	virtualAliasClass = addressClass{
		domainsParameter:    "virtual_alias_domains",
		rejectCodeParameter: "unknown_virtual_alias_reject_code",
		description:         "a domain that has only aliases",
		tableName:           "virtual alias",
	}
	virtualMailboxClass = addressClass{
		domainsParameter:    "virtual_mailbox_domains",
		transportParameter:  "virtual_transport",
		recipientsParameter: "virtual_mailbox_maps",
		rejectCodeParameter: "unknown_virtual_mailbox_reject_code",
		description:         "a domain with virtual mailboxes",
		tableName:           "virtual mailbox",
	}
	relayClass = addressClass{
		domainsParameter:    "relay_domains",
		transportParameter:  "relay_transport",
		recipientsParameter: "relay_recipient_maps",
		rejectCodeParameter: "unknown_relay_recipient_reject_code",
		includesSubdomains:  true,
		description:         "a domain that this host relays for",
		tableName:           "relay recipient",
	}
	defaultClass = addressClass{
		transportParameter: "default_transport",
	}
)

// isRemote reports whether the final destination of the class is another host.
func (c addressClass) isRemote() bool {
	return c == relayClass || c == defaultClass
}

// recipientMaps returns the tables that list the valid recipients of the class.
func (c addressClass) recipientMaps() addressMaps {
	return addressMaps{
		parameter:   c.recipientsParameter,
		kind:        existenceSearch,
		matchFormat: "%[1]s is a known address.",
	}
}

// userUnknownText returns Postfix's diagnostic for an address that does not exist in the class.
func (c addressClass) userUnknownText(cfg *config) string {
	if cfg.enabled("show_user_unknown_table_name") {
		return "User unknown in " + c.tableName + " table"
	}
	return "User unknown"
}

// A destination says where Postfix sends mail for an address.
type destination struct {
	resolved  string // the address by which the message is routed; see rewriter.unwrap
	class     addressClass
	transport string
	nexthop   string
	parameter string // the main.cf parameter that chose the transport
	hidden    bool   // transport and nexthop come from an entry that the caller may not see
	malformed bool   // the address has bad syntax, so transport and nexthop must not be used

	hasOwnTransport bool // transport_maps has an entry for this address, and not only for its domain
}

// isUnknownAlias reports whether the address is in a virtual alias domain, and has not moved.
func (d destination) isUnknownAlias() bool {
	return d.parameter == virtualAliasClass.domainsParameter
}

// A resolver finds the destination of an address. It models the resolve service of trivial-rewrite(8); see resolve.c.
type resolver struct {
	recorder  *recorder
	config    *config
	searcher  *searcher
	lists     *listMatcher
	finder    *addressFinder
	rewriter  *rewriter
	hasSender bool // the sender is known, so sender-dependent tables can be evaluated
}

// resolve returns the destination of an address. Both addresses must be in standard form, and the null sender is empty.
//
// The address class provides a default, which transport_maps and then relocated_maps can override. If a lookup fails,
// resolve returns the error together with the destination as far as it was determined.
func (r *resolver) resolve(address, sender string) (destination, error) {
	address, err := r.rewriter.unwrap(address)
	if err != nil {
		return destination{}, err
	}
	localPart, domain := mailaddr.Split(address)
	if mailaddr.IsIP(domain) && r.config.enabled("resolve_numeric_domain") {
		domain = "[" + domain + "]"
		address = localPart + "@" + domain
	}
	if !r.isValidDomain(domain) {
		return destination{resolved: address, malformed: true}, nil
	}

	class, err := r.classify(domain)
	if err != nil {
		return destination{}, err
	}

	dest := destination{
		resolved: address,
		class:    class,
	}
	if err := r.chooseTransport(&dest, address, sender); err != nil {
		return dest, err
	}
	if err := r.applyRelocatedMaps(&dest, address); err != nil {
		return dest, err
	}

	// A delivery command could mistake a leading hyphen for an option.
	dest.malformed = strings.HasPrefix(address, "-") && !r.config.enabled("allow_min_user")
	return dest, nil
}

func (r *resolver) isValidDomain(domain string) bool {
	if !mailaddr.IsHostname(domain) {
		_, isLiteral := mailaddr.ParseLiteral(domain)
		return isLiteral
	}
	return dict.IsASCII([]byte(domain)) || r.config.enabled("smtputf8_enable")
}

// classify returns the address class of a domain. If several classes list the domain, the first one wins.
func (r *resolver) classify(domain string) (addressClass, error) {
	for _, class := range []addressClass{localClass, virtualAliasClass, virtualMailboxClass, relayClass} {
		listed, err := r.classContains(class, domain)
		if err != nil {
			return addressClass{}, err
		}
		if listed {
			r.recorder.explain(class.domainsParameter, "%s is %s.", domain, class.description)
			return class, nil
		}
	}
	r.recorder.explainDetail(relayClass.domainsParameter, "%s is not a domain that this host accepts mail for.", domain)
	return defaultClass, nil
}

func (r *resolver) classContains(class addressClass, domain string) (bool, error) {
	if class == localClass {
		return r.lists.isLocalDomain(domain)
	}
	if class.includesSubdomains {
		return r.lists.containsDomainOrParent(class.domainsParameter, domain)
	}
	return r.lists.containsName(class.domainsParameter, domain)
}

// chooseTransport sets the transport and next hop of dest, whose class must already be set.
func (r *resolver) chooseTransport(dest *destination, address, sender string) error {
	// Aliases are expanded before resolution, so an address that is still in a virtual alias domain does not exist.
	if dest.class == virtualAliasClass {
		dest.transport = transportError
		dest.nexthop = smtp.StatusBadRecipientMailbox.Prefix(dest.class.userUnknownText(r.config))
		dest.parameter = dest.class.domainsParameter
		return nil
	}

	if err := r.applyClassDefault(dest, address, sender); err != nil {
		return err
	}
	return r.applyTransportMaps(dest, address)
}

// applyClassDefault sets the transport that is configured for the class of dest. The next hop is the one given with
// that transport, or else the relay host for a remote class, or else the recipient domain.
func (r *resolver) applyClassDefault(dest *destination, address, sender string) error {
	dest.parameter = dest.class.transportParameter
	setting := r.config.value(dest.parameter)

	var err error
	if dest.class == defaultClass {
		setting, err = r.senderDependentValue(defaultClass.transportParameter, sender)
		if err != nil {
			return err
		}
	}

	var relayhost string
	if dest.class.isRemote() {
		relayhost, err = r.senderDependentValue("relayhost", sender)
		if err != nil {
			return err
		}
	}

	transport, nexthop, _ := strings.Cut(setting, ":")
	if transport == "" {
		r.recorder.explainCause(CauseInvalidConfig, dest.parameter, "%s names no transport.", dest.parameter)
		return dict.ErrRetry
	}

	domain := mailaddr.Domain(address)
	dest.transport = transport
	dest.nexthop = cmp.Or(nexthop, relayhost, domain)
	return nil
}

// senderDependentValue returns the value of default_transport or relayhost, unless the corresponding
// sender_dependent_*_maps parameter overrides it for this sender.
func (r *resolver) senderDependentValue(parameter, sender string) (string, error) {
	maps := addressMaps{
		parameter:   "sender_dependent_" + parameter + "_maps",
		matchFormat: "For mail from %[1]s the table says %[2]s.",
	}

	if !r.hasSender {
		// A muted resolution only validates an address, and does not decide where the message goes.
		if r.config.isSet(maps.parameter) && !r.recorder.muted {
			r.recorder.skipForSender(maps.parameter)
		}
		return r.config.value(parameter), r.searcher.requireUsableTables(maps.parameter)
	}

	nullSenderKey := r.config.value("empty_address_" + parameter + "_maps_lookup_key")
	m, err := r.finder.findVisible(maps, cmp.Or(sender, nullSenderKey))

	// The result DUNNO ends the search without overriding the parameter.
	if m.found && !strings.EqualFold(m.value, "DUNNO") {
		return m.value, nil
	}
	return r.config.value(parameter), err
}

// applyTransportMaps overrides dest with the transport(5) entry for an address, if there is one (transport.c).
func (r *resolver) applyTransportMaps(dest *destination, address string) error {
	const parameter = "transport_maps"
	if !r.config.isSet(parameter) {
		return nil
	}

	localPart, domain := mailaddr.Split(address)
	keys := keySequence(
		localPartKeys(r.config, localPart, "@"+domain),
		domainKeys(r.config, domain, parameter),
		[]lookupKey{fullKey("*")},
	)
	m, err := r.searcher.find(search{
		parameter:   parameter,
		tables:      r.config.words(parameter),
		keys:        keys,
		noRegSub:    true,
		matchFormat: "The transport for %[1]s is %[2]q.",
		subject:     address,
	})
	if err != nil || !m.found {
		return err
	}

	// An empty field keeps the current value, except that a new transport does not inherit the old next hop.
	transport, nexthop, _ := strings.Cut(m.value, ":")
	if transport != "" {
		dest.transport = transport
		dest.nexthop = defaultNexthop(transport, domain)
	}
	if nexthop != "" {
		dest.nexthop = nexthop
	}
	dest.parameter = parameter
	dest.hidden = m.hidden
	dest.hasOwnTransport = strings.Contains(m.key, "@") && m.value != ":"
	return nil
}

// defaultNexthop returns the next hop for a transport(5) entry that names only a transport.
func defaultNexthop(transport, domain string) string {
	if transport == transportError || transport == transportRetry {
		return "Address is undeliverable"
	}
	return domain
}

// applyRelocatedMaps sends dest to the error transport if the address has a relocated(5) entry.
func (r *resolver) applyRelocatedMaps(dest *destination, address string) error {
	maps := addressMaps{
		parameter:   "relocated_maps",
		matchFormat: "%[1]s has moved: %[2]s.",
	}
	m, err := r.finder.find(maps, address)
	if err != nil || !m.found {
		return err
	}

	dest.transport = transportError
	dest.nexthop = r.relocatedDiagnostic(m.value)
	dest.parameter = maps.parameter
	dest.hidden = m.hidden
	return nil
}

// relocatedDiagnostic returns the status code and text with which mail bounces for a relocated(5) value.
func (r *resolver) relocatedDiagnostic(value string) string {
	// Postfix before 3.11 lacks relocated_prefix_enable and always adds the prefix, so only "no" disables it.
	if !r.config.disabled("relocated_prefix_enable") {
		return smtp.StatusMailboxMoved.Prefix("User has moved to " + value)
	}

	// Without the prefix, the value must provide both a status code and a text.
	status, text := smtp.SplitStatus(value, "")
	if status == "" || text == "" {
		return smtp.StatusMailboxUnavailable.Prefix("Mailbox is unavailable")
	}
	return value
}
