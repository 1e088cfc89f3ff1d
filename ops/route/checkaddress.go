package route

import "strings"

// A resolvedAddress is the sender or the recipient with its destination.
type resolvedAddress struct {
	destination
	address string // in standard form, case-folded
}

// domain returns the domain of the address.
func (a resolvedAddress) domain() string {
	_, domain := splitAddress(a.address)
	return domain
}

// resolveSubject resolves the sender or the recipient (smtpd_resolve_addr).
func (c *checker) resolveSubject(subj subject) (resolvedAddress, error) {
	counterpart := c.session.counterpart(subj)
	if counterpart != "" {
		counterpart = c.rewriter.standardize(counterpart)
	}

	address := c.rewriter.standardize(subj.name)
	dest, err := c.resolver.resolve(address, counterpart)
	return resolvedAddress{
		destination: dest,
		address:     c.config.fold(address),
	}, err
}

// resolveQuietly is like resolveSubject, but records no routine steps. They would mislead the reader, because an alias
// may later send the message somewhere else.
func (c *checker) resolveQuietly(subj subject) (resolvedAddress, error) {
	unmute := c.recorder.mute()
	defer unmute()
	return c.resolveSubject(subj)
}

// evaluateSender evaluates a restriction on the sender address.
func (c *checker) evaluateSender(r restriction) verdict {
	if !c.session.sawMailFrom {
		return dunno
	}
	if strings.HasSuffix(r.name, "_login_mismatch") && !c.enforcesSenderLogins() {
		return dunno
	}
	if !c.session.hasSender {
		return c.skip(r, reasonNoSender)
	}

	r.subject = c.session.senderSubject()
	if c.session.sender != "" {
		return c.evaluateAddress(r)
	}

	// The null sender is exempt from every sender restriction except an access table.
	if r.name == "check_sender_access" {
		key := fullKey(c.config.value("smtpd_null_access_lookup_key"))
		return c.checkAccess(r, []lookupKey{key})
	}
	return dunno
}

// evaluateRecipient evaluates a restriction on the recipient address.
func (c *checker) evaluateRecipient(r restriction) verdict {
	if !c.session.sawRcptTo {
		return dunno
	}
	r.subject = c.session.recipientSubject()
	return c.evaluateAddress(r)
}

// evaluateAddress evaluates a restriction whose subject is the recipient or a non-null sender.
func (c *checker) evaluateAddress(r restriction) verdict {
	switch r.name {
	case "reject_unlisted_sender", "reject_unlisted_recipient", "check_recipient_maps":
		return c.rejectUnlisted(r)
	case "reject_non_fqdn_sender", "reject_non_fqdn_recipient":
		return c.rejectNonFQDN(r)
	}

	// The remaining restrictions examine the address after it has been rewritten and resolved.
	resolved, err := c.resolveQuietly(r.subject)
	if err != nil {
		return lookupFailed(r.subject)
	}

	switch r.name {
	case "check_sender_access", "check_recipient_access":
		return c.checkAddressAccess(r, resolved.address)
	case "permit_auth_destination":
		return c.permitAuthDestination(r, resolved)
	case "reject_unauth_destination", "defer_unauth_destination":
		return c.rejectUnauthDestination(r, resolved)
	case "reject_unknown_recipient_domain", "reject_unknown_sender_domain", "reject_unknown_address":
		return c.rejectUnknownDomain(r, resolved)
	case "reject_sender_login_mismatch", "reject_known_sender_login_mismatch",
		"reject_unauthenticated_sender_login_mismatch":
		return c.rejectLoginMismatch(r, resolved)
	default: // the DNS checks and address verification
		return c.skipExternal(r)
	}
}

// rejectNonFQDN rejects an address that the client sent without a fully qualified domain (reject_non_fqdn_address).
func (c *checker) rejectNonFQDN(r restriction) verdict {
	_, domain := splitAddress(strings.TrimSuffix(r.subject.name, "."))
	if isValidHostname(domain) && strings.Contains(domain, ".") {
		return dunno
	}

	c.explain(r.scope, "%s has no fully qualified domain, so %s refuses it.", r.subject.name, r.name)
	code := c.config.number("non_fqdn_reject_code")
	return c.reject(r.scope, r.subject.rejection(code, statusSyntaxError, "need fully-qualified address"))
}

// permitAuthDestination permits a recipient in a domain that this host delivers or relays mail for.
func (c *checker) permitAuthDestination(r restriction, recipient resolvedAddress) verdict {
	if recipient.class == defaultClass {
		return dunno
	}
	c.explain(r.scope, "This host accepts mail for %s, so the rest of this list is skipped.", recipient.domain())
	return permit
}

// rejectUnauthDestination rejects or defers a recipient that permitAuthDestination would not permit.
func (c *checker) rejectUnauthDestination(r restriction, recipient resolvedAddress) verdict {
	if recipient.class != defaultClass {
		return dunno
	}

	code := c.config.number("relay_domains_reject_code")
	if r.name == "defer_unauth_destination" {
		code -= permanentCodeOffset
	}
	c.explain(r.scope, "%s does not let this client send mail to %s.", r.name, recipient.domain())
	return c.reject(r.scope, newReply(code, statusNotAuthorized, "<"+r.subject.name+">: Relay access denied"))
}

// rejectUnknownDomain stands for the check that the domain of an address exists in the DNS (reject_unknown_address).
func (c *checker) rejectUnknownDomain(r restriction, resolved resolvedAddress) verdict {
	switch resolved.class {
	case defaultClass:
		return c.skipExternal(r)
	case relayClass:
		// The outcome stays certain: outside mail reaches this host only if the relay domain is in the DNS.
		return c.skip(r, "it asks the DNS whether "+resolved.domain()+" exists")
	default:
		// Postfix does not look up a domain for which it is the final destination.
		return dunno
	}
}

// enforcesSenderLogins reports whether the *_sender_login_mismatch restrictions have any effect.
func (c *checker) enforcesSenderLogins() bool {
	return c.config.isSet("smtpd_sender_login_maps") && c.config.enabled("smtpd_sasl_auth_enable")
}

// rejectLoginMismatch rejects a sender address that belongs to a SASL login, because the model assumes a client that
// has not authenticated (reject_unauth_sender_login_mismatch).
func (c *checker) rejectLoginMismatch(r restriction, sender resolvedAddress) verdict {
	maps := addressMaps{
		parameter:   "smtpd_sender_login_maps",
		matchFormat: "%[1]s belongs to the login %[2]s.",
	}
	owner, err := c.finder.find(maps, sender.address)
	if err != nil {
		return lookupFailed(r.subject)
	}
	if !owner.found {
		return dunno
	}

	c.explain(r.scope, "%s refuses this sender without a login.", r.name)
	return c.reject(r.scope, r.subject.rejection(codeMailboxNotAllowed, statusNotAuthorized, "not logged in"))
}

// rejectUnlisted rejects an address that does not exist in its address class, or that resolves to the error or retry
// transport (check_rcpt_maps).
func (c *checker) rejectUnlisted(r restriction) verdict {
	if c.validated[r.subject] || c.config.hasReceiveOverride("no_unknown_recipient_checks") {
		return dunno
	}
	// A check under warn_if_reject does not replace the one that is enforced later.
	c.validated[r.subject] = !r.warnOnly

	resolved, err := c.resolveQuietly(r.subject)
	if err != nil {
		return lookupFailed(r.subject)
	}

	// An address that cleanup(8) will rewrite counts as valid, whatever it is rewritten to.
	rewritten, err := c.hasRewriteEntry(r.subject, resolved.address)
	if err != nil {
		return lookupFailed(r.subject)
	}
	if rewritten {
		return dunno
	}

	if resolved.transport == transportError || resolved.transport == transportRetry {
		return c.rejectUndeliverable(r, resolved.destination)
	}

	exists, err := c.existsInClass(resolved)
	if err != nil {
		return lookupFailed(r.subject)
	}
	if exists {
		return dunno
	}

	class := resolved.class
	c.recorder.explain(class.recipientsParameter, "%s is not a known address.", resolved.address)
	code := c.config.number(class.rejectCodeParameter)
	return c.reject(r.scope, r.subject.rejection(code, r.subject.unknownUserStatus(), class.userUnknownText(c.config)))
}

// hasRewriteEntry reports whether a canonical or virtual alias table has an entry for the address of subj.
func (c *checker) hasRewriteEntry(subj subject, address string) (bool, error) {
	candidates := []addressMaps{recipientCanonicalMaps, canonicalMaps, virtualAliasMaps}
	if subj.class == senderReply {
		candidates = []addressMaps{recipientCanonicalMaps, senderCanonicalMaps, canonicalMaps, virtualAliasMaps}
	}

	for _, maps := range candidates {
		m, err := c.finder.find(maps, address)
		if err != nil {
			return false, err
		}
		if m.found {
			return true, nil
		}
	}
	return false, nil
}

// existsInClass reports whether an address is a valid recipient in its class. In a class without recipient tables,
// every address is valid.
func (c *checker) existsInClass(resolved resolvedAddress) (bool, error) {
	if !c.config.isSet(resolved.class.recipientsParameter) {
		return true, nil
	}

	localPart, _ := splitAddress(resolved.address)
	if resolved.class == localClass && isReservedLocalPart(c.config, localPart) {
		return true, nil
	}

	m, err := c.finder.find(resolved.class.recipientMaps(), resolved.address)
	return m.found, err
}

// rejectUndeliverable rejects an address that resolves to the error or retry transport, with the diagnostic that the
// transport would give.
func (c *checker) rejectUndeliverable(r restriction, dest destination) verdict {
	if dest.hidden {
		c.privacy.abortAtHiddenEntry()
		return dunno
	}

	// The resolution now decides the outcome, so it is repeated only to record its steps.
	_, _ = c.resolveSubject(r.subject)

	code := codeMailboxUnavailable
	switch {
	case dest.transport == transportRetry:
		code = codeTryAgainLater
	case dest.class == virtualAliasClass:
		code = c.config.number(dest.class.rejectCodeParameter)
	}

	status, text := splitStatus(dest.nexthop, r.subject.unknownUserStatus())
	c.recorder.explain(dest.parameter, "Mail for %s cannot be delivered: %s.", r.subject.name, text)
	return c.reject(r.scope, r.subject.rejection(code, status, text))
}
