package route

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/route/internal/smtp"
)

// A resolvedAddress is the sender or the recipient with its destination.
type resolvedAddress struct {
	destination
	address string // the resolved address, case-folded
}

// A resolution identifies the result of checker.resolveSubject.
type resolution struct {
	subject     smtp.Subject
	counterpart string
}

func (a resolvedAddress) domain() string {
	return mailaddr.Domain(a.address)
}

// resolveSubject resolves the sender or the recipient (smtpd_resolve_addr).
func (c *checker) resolveSubject(subj smtp.Subject) (resolvedAddress, error) {
	counterpart := c.session.counterpart(subj)
	if counterpart != "" {
		counterpart = c.rewriter.standardize(counterpart)
	}

	address := c.rewriter.standardize(subj.Name)
	dest, err := c.resolver.resolve(address, counterpart)
	return resolvedAddress{
		destination: dest,
		address:     c.config.fold(dest.resolved),
	}, err
}

// resolveQuietly is like resolveSubject, but records no routine steps. They would mislead the reader, because an alias
// may later send the message somewhere else.
func (c *checker) resolveQuietly(subj smtp.Subject) (resolvedAddress, error) {
	// The result for the sender depends on whether the recipient is known yet.
	key := resolution{
		subject:     subj,
		counterpart: c.session.counterpart(subj),
	}
	resolved, ok := c.resolved[key]
	if ok {
		return resolved, nil
	}

	unmute := c.recorder.mute()
	defer unmute()
	resolved, err := c.resolveSubject(subj)
	if err == nil {
		c.resolved[key] = resolved
	}
	return resolved, err
}

func (c *checker) evaluateSender(r rule) verdict {
	if !c.session.sawMailFrom {
		return dunno
	}
	if strings.HasSuffix(r.Name, "_login_mismatch") && !c.enforcesSenderLogins() {
		return dunno
	}
	if r.Name == "reject_authenticated_sender_login_mismatch" && c.session.login == "" {
		return dunno
	}
	r.subject = c.session.senderSubject()
	if !c.session.hasSender {
		return c.skipUnspecified(r, InputSender)
	}
	if c.session.sender != "" {
		return c.evaluateAddress(r)
	}

	// The null sender is exempt from every sender restriction except an access table.
	if r.Name == "check_sender_access" {
		key := fullKey(c.config.value("smtpd_null_access_lookup_key"))
		return c.checkAccess(r, []lookupKey{key})
	}
	return dunno
}

func (c *checker) evaluateRecipient(r rule) verdict {
	if !c.session.sawRcptTo {
		return dunno
	}
	r.subject = c.session.recipientSubject()
	return c.evaluateAddress(r)
}

// evaluateAddress evaluates a restriction whose subject is the recipient or a non-null sender.
func (c *checker) evaluateAddress(r rule) verdict {
	switch r.Name {
	case "reject_unlisted_sender", "reject_unlisted_recipient", "check_recipient_maps":
		return c.rejectUnlisted(r)
	case "reject_non_fqdn_sender", "reject_non_fqdn_recipient":
		return c.rejectNonFQDN(r)
	}

	// The remaining restrictions examine the address after it has been rewritten and resolved.
	resolved, err := c.resolveQuietly(r.subject)
	if err != nil {
		return c.lookupFailed(r.subject)
	}

	switch r.Name {
	case "check_sender_access", "check_recipient_access":
		return c.checkAddressAccess(r, resolved)
	case "permit_auth_destination":
		return c.permitAuthDestination(r, resolved)
	case "reject_unauth_destination", "defer_unauth_destination":
		return c.rejectUnauthDestination(r, resolved)
	case "check_relay_domains":
		return c.checkRelayDomains(r, resolved)
	case "reject_unknown_recipient_domain", "reject_unknown_sender_domain", "reject_unknown_address":
		return c.rejectUnknownDomain(r, resolved)
	case "reject_sender_login_mismatch", "reject_known_sender_login_mismatch",
		"reject_unauthenticated_sender_login_mismatch", "reject_authenticated_sender_login_mismatch":
		return c.rejectLoginMismatch(r, resolved)
	default: // the DNS checks and address verification
		return c.skipExternal(r)
	}
}

// rejectNonFQDN rejects an address that the client sent without a fully qualified domain (reject_non_fqdn_address).
func (c *checker) rejectNonFQDN(r rule) verdict {
	domain := mailaddr.Domain(strings.TrimSuffix(r.subject.Name, "."))
	isLiteral := strings.HasPrefix(domain, "[") && strings.HasSuffix(domain, "]")
	if isLiteral || (mailaddr.IsHostname(domain) && strings.Contains(domain, ".")) {
		return dunno
	}

	c.explain(r.scope, "%s has no fully qualified domain, so %s refuses it.", r.subject.Name, restrictionName(r.Name))
	code := c.config.number("non_fqdn_reject_code")
	return c.reject(r.scope, r.subject.Rejection(code, smtp.StatusSyntaxError, "need fully-qualified address"))
}

// isUntrustedRoute reports whether the local part of an address names another host, and the client may not do that.
func (c *checker) isUntrustedRoute(resolved resolvedAddress) bool {
	localPart := mailaddr.LocalPart(resolved.address)
	return strings.ContainsAny(localPart, routingOperators) && !c.config.enabled("allow_untrusted_routing")
}

// isAuthorized reports whether any client may send to a recipient, because this host delivers or relays mail for it.
func (c *checker) isAuthorized(recipient resolvedAddress) bool {
	return recipient.class != defaultClass && !c.isUntrustedRoute(recipient)
}

// checkRelayDomains evaluates an obsolete restriction that permits or rejects every recipient.
func (c *checker) checkRelayDomains(r rule, recipient resolvedAddress) verdict {
	name := cmp.Or(c.session.client.name, unknownClientName)
	trusted, err := c.lists.containsDomainOrParent("relay_domains", name)
	if err != nil {
		return c.lookupFailed(r.subject)
	}
	if trusted || c.isAuthorized(recipient) {
		return permit
	}
	c.explain(r.scope, "%s does not let this client send mail to %s.", restrictionName(r.Name), recipient.domain())
	code := c.config.number("relay_domains_reject_code")
	return c.reject(r.scope, r.subject.Rejection(code, smtp.StatusNotAuthorized, "Relay access denied"))
}

// permitAuthDestination permits a recipient that any client may send to.
func (c *checker) permitAuthDestination(r rule, recipient resolvedAddress) verdict {
	if !c.isAuthorized(recipient) {
		return dunno
	}
	c.explain(r.scope, "This host accepts mail for %s, so the rest of this list is skipped.", recipient.domain())
	return permit
}

// rejectUnauthDestination rejects or defers a recipient that permitAuthDestination would not permit.
func (c *checker) rejectUnauthDestination(r rule, recipient resolvedAddress) verdict {
	if c.isAuthorized(recipient) {
		return dunno
	}

	code := c.config.number("relay_domains_reject_code")
	if r.Name == "defer_unauth_destination" {
		code -= smtp.PermanentCodeOffset
	}
	c.explain(r.scope, "%s does not let this client send mail to %s.", restrictionName(r.Name), recipient.domain())
	return c.reject(r.scope, smtp.NewReply(code, smtp.StatusNotAuthorized, "<"+r.subject.Name+">: Relay access denied"))
}

// rejectUnknownDomain stands for the check that the domain of an address exists in the DNS (reject_unknown_address).
func (c *checker) rejectUnknownDomain(r rule, resolved resolvedAddress) verdict {
	if strings.HasPrefix(resolved.domain(), "[") {
		return dunno
	}
	switch resolved.class {
	case defaultClass:
		return c.skipExternal(r)
	case relayClass:
		// The outcome stays certain: outside mail reaches this host only if the relay domain is in the DNS.
		return c.skip(r, "it checks in the DNS whether "+resolved.domain()+" exists")
	default:
		// Postfix does not look up a domain for which it is the final destination.
		return dunno
	}
}

// enforcesSenderLogins reports whether the *_sender_login_mismatch restrictions have any effect. Without a table, a client
// that has logged in owns no address at all.
func (c *checker) enforcesSenderLogins() bool {
	return c.config.enabled("smtpd_sasl_auth_enable") && (c.config.isSet("smtpd_sender_login_maps") || c.session.login != "")
}

// rejectLoginMismatch rejects a sender address that belongs to another SASL login than the client's, or to none
// (reject_auth_sender_login_mismatch and reject_unauth_sender_login_mismatch).
func (c *checker) rejectLoginMismatch(r rule, sender resolvedAddress) verdict {
	login := c.session.login
	if login != "" && r.Name == "reject_unauthenticated_sender_login_mismatch" {
		return dunno
	}

	maps := addressMaps{
		parameter:     "smtpd_sender_login_maps",
		matchFormat:   "%[1]s belongs to the login %[2]s.",
		conditionName: r.Name,
	}
	owners, err := c.finder.find(maps, sender.address)
	if err != nil {
		return c.lookupFailed(r.subject)
	}
	mayBeUnowned := login == "" || r.Name == "reject_known_sender_login_mismatch"
	if owners.unreadable || (!owners.found && mayBeUnowned) {
		return dunno
	}

	text := "not logged in"
	if login == "" {
		c.explain(r.scope, "%s refuses the sender %s without a login.", restrictionName(r.Name), r.subject.Name)
	} else if slices.Contains(dict.Words(c.config.fold(owners.value)), c.config.fold(login)) {
		return dunno
	} else {
		c.explain(r.scope, "%s does not allow the login %s to send as %s.", maps.parameter, login, r.subject.Name)
		text = "not owned by user " + login
	}
	return c.reject(r.scope, r.subject.Rejection(smtp.CodeMailboxNotAllowed, smtp.StatusNotAuthorized, text))
}

// rejectUnlisted rejects an address that does not exist in its address class, or that resolves to the error or retry
// transport (check_rcpt_maps).
func (c *checker) rejectUnlisted(r rule) verdict {
	if c.validated[r.subject] || c.config.hasReceiveOverride("no_unknown_recipient_checks") {
		return dunno
	}
	// A check under warn_if_reject does not replace the one that is enforced later.
	c.validated[r.subject] = !r.warnOnly

	resolved, err := c.resolveQuietly(r.subject)
	if err != nil {
		return c.lookupFailed(r.subject)
	}

	// An address that cleanup(8) will rewrite counts as valid, whatever it is rewritten to.
	rewritten, err := c.hasRewriteEntry(r.subject, resolved.address)
	if err != nil {
		return c.lookupFailed(r.subject)
	}
	if rewritten {
		return dunno
	}

	if resolved.transport == transportError || resolved.transport == transportRetry {
		return c.rejectUndeliverable(r, resolved.destination)
	}

	exists, err := c.existsInClass(resolved)
	if err != nil {
		return c.lookupFailed(r.subject)
	}
	if exists {
		return dunno
	}

	class := resolved.class
	c.explainUnknown(r, class.recipientsParameter, resolved.address)
	code := c.config.number(class.rejectCodeParameter)
	return c.reject(r.scope, r.subject.Rejection(code, r.subject.UnknownUserStatus(), class.userUnknownText(c.config)))
}

// explainUnknown records that the sender or recipient does not exist according to a parameter.
func (c *checker) explainUnknown(r rule, parameter, address string) {
	if r.subject.Class == smtp.SenderClass {
		c.recorder.explain(parameter, "The sender %s is not a known address.", address)
	} else {
		c.recorder.explainCause(CauseUnknownRecipient, parameter, "%s is not a known address.", address)
	}
}

// hasRewriteEntry reports whether a canonical or virtual alias table has an entry for the address of subj.
func (c *checker) hasRewriteEntry(subj smtp.Subject, address string) (bool, error) {
	candidates := []addressMaps{recipientCanonicalMaps, canonicalMaps, virtualAliasMaps}
	if subj.Class == smtp.SenderClass {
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

	if resolved.class == localClass && isReservedLocalPart(c.config, mailaddr.LocalPart(resolved.address)) {
		return true, nil
	}

	m, err := c.finder.find(resolved.class.recipientMaps(), resolved.address)
	return m.found, err
}

// rejectUndeliverable rejects an address that resolves to the error or retry transport, with the diagnostic that the
// transport would give.
func (c *checker) rejectUndeliverable(r rule, dest destination) verdict {
	if dest.hidden {
		c.privacy.abortAtHiddenEntry()
		return dunno
	}

	// The resolution now decides the outcome, so it is repeated only to record its steps.
	_, _ = c.resolveSubject(r.subject)

	code := smtp.CodeMailboxUnavailable
	switch {
	case dest.transport == transportRetry:
		code = smtp.CodeTryAgainLater
	case dest.class == virtualAliasClass:
		code = c.config.number(dest.class.rejectCodeParameter)
	}

	status, text := smtp.SplitStatus(dest.nexthop, r.subject.UnknownUserStatus())
	if dest.isUnknownAlias() {
		c.explainUnknown(r, dest.parameter, r.subject.Name)
	} else {
		c.recorder.explain(dest.parameter, "Mail for %s cannot be delivered: %s.", r.subject.Name, text)
	}
	return c.reject(r.scope, r.subject.Rejection(code, status, text))
}
