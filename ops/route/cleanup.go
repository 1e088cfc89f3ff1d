package route

import (
	"cmp"
	"errors"
)

// A queueFile is the envelope of a message as cleanup(8) hands it to the queue manager.
type queueFile struct {
	sender     string   // in standard form; empty for the null sender and for an unspecified sender
	recipients []string // in standard form, after alias expansion; may contain duplicates
	filter     string   // the transport:nexthop of a content filter; empty if there is none
	redirect   string   // the address that replaces all recipients; empty if there is none
}

// A cleanup models cleanup(8), which rewrites the envelope of one message and writes it to the queue. See
// cleanup_addr.c, and "Address rewriting when mail is received" in ADDRESS_REWRITING_README.
type cleanup struct {
	*services // the recorder, config and other services of the trace

	mapper   *addressMapper
	envelope envelope
	actions  accessActions

	file queueFile // the result so far

	// errs collects the failures so far. Like the real daemon, cleanup finishes the current address after a failure, but
	// does not start on another.
	errs []error
}

func newCleanup(svc *services, env envelope, actions accessActions) *cleanup {
	return &cleanup{
		services: svc,
		mapper:   &addressMapper{services: svc},
		envelope: env,
		actions:  actions,
	}
}

// enqueue returns the queue file of the message, or else the reply that defers it. A discarded message has an empty
// queue file, but can still be deferred, because cleanup(8) learns of DISCARD only after it has rewritten the envelope.
func (c *cleanup) enqueue() (queueFile, *reply) {
	c.file.sender = c.standardSender()
	if c.config.hasReceiveOverride("no_address_mappings") {
		c.copyRecipients()
	} else {
		c.mapEnvelope()
	}

	if len(c.errs) > 0 {
		return queueFile{}, c.failureReply()
	}
	if c.actions.discard {
		return queueFile{}, nil
	}

	c.skipContentChecks()
	c.file.filter = cmp.Or(c.actions.filter, c.config.value("content_filter"))
	c.file.redirect = c.actions.redirect
	return c.file, nil
}

// standardSender returns the sender in standard form. Postfix treats MAILER-DAEMON@$myorigin as the null sender.
func (c *cleanup) standardSender() string {
	if c.envelope.sender == "" {
		return ""
	}
	sender := c.rewriter.standardize(c.envelope.sender)
	if c.config.fold(sender) == c.config.fold(mailerDaemon+"@"+c.config.myorigin()) {
		return ""
	}
	return sender
}

// originalRecipients returns the recipients that cleanup(8) receives from the SMTP server.
func (c *cleanup) originalRecipients() []string {
	recipients := []string{c.envelope.recipient}
	if !c.actions.discard {
		recipients = append(recipients, c.actions.bcc...)
	}
	return recipients
}

// copyRecipients adds the original recipients to the queue file without consulting any table.
func (c *cleanup) copyRecipients() {
	c.recorder.explain("receive_override_options", "No aliases are applied at this stage, because of no_address_mappings.")
	for _, recipient := range c.originalRecipients() {
		c.file.recipients = append(c.file.recipients, c.rewriter.standardize(recipient))
	}
}

// mapEnvelope applies the canonical, virtual alias and automatic BCC settings to the sender and the recipients.
func (c *cleanup) mapEnvelope() {
	c.mapSender()
	for _, recipient := range c.originalRecipients() {
		if len(c.errs) > 0 {
			break
		}
		c.mapRecipient(recipient)
	}
	c.addAlwaysBCC()
}

// mapSender rewrites the sender, and adds the recipient from sender_bcc_maps (cleanup_addr_sender).
func (c *cleanup) mapSender() {
	const bccParameter = "sender_bcc_maps"

	if !c.envelope.hasSender && c.config.isSet(bccParameter) {
		c.recorder.skip(condition{
			parameter: bccParameter,
			check:     bccParameter,
			reason:    reasonNoSender,
		})
	}
	if c.file.sender == "" {
		return
	}

	sender, err := c.mapper.canonicalize(c.file.sender, envelopeSender)
	if err != nil {
		c.errs = append(c.errs, err)
	}
	c.file.sender = sender
	c.addAutomaticBCC(bccParameter, sender)
}

// mapRecipient adds an original recipient, and the recipient from recipient_bcc_maps (cleanup_addr_recipient).
func (c *cleanup) mapRecipient(recipient string) {
	canonical := c.addRecipient(recipient)
	if c.privacy.isForeign(canonical) {
		c.privacy.skipForeign(canonical)
		return
	}
	c.addAutomaticBCC("recipient_bcc_maps", canonical)
}

// addAutomaticBCC adds the recipient that the tables in a parameter give for an address, if there is one.
func (c *cleanup) addAutomaticBCC(parameter, address string) {
	maps := addressMaps{
		parameter:   parameter,
		matchFormat: "%[2]s gets a copy of the mail of %[1]s.",
	}
	bcc, err := c.finder.findVisible(maps, address)
	if err != nil {
		c.errs = append(c.errs, err)
		return
	}
	if bcc.found {
		c.addRecipient(bcc.value)
	}
}

// addAlwaysBCC adds the recipient in always_bcc, if there is one and the message will be queued.
func (c *cleanup) addAlwaysBCC() {
	bcc := c.config.value("always_bcc")
	if bcc == "" || len(c.errs) > 0 || c.actions.discard {
		return
	}
	c.recorder.explain("always_bcc", "%s gets a copy of all mail.", bcc)
	c.addRecipient(bcc)
}

// addRecipient rewrites a recipient, expands its virtual aliases, and adds the result to the queue file. It returns the
// canonical form of the recipient, before alias expansion.
func (c *cleanup) addRecipient(recipient string) string {
	canonical, err := c.mapper.canonicalize(c.rewriter.standardize(recipient), envelopeRecipient)
	if err != nil {
		c.errs = append(c.errs, err)
	}

	expanded, err := c.mapper.expandAliases(canonical)
	if err != nil {
		c.errs = append(c.errs, err)
	}
	c.file.recipients = append(c.file.recipients, expanded...)
	return canonical
}

// failureReply returns the reply that the SMTP server gives for the collected failures.
func (c *cleanup) failureReply() *reply {
	if errors.Is(errors.Join(c.errs...), errAliasLimit) {
		return newReply(codeLocalError, statusContentError, "Alias expansion error")
	}
	return newReply(codeLocalError, statusSystemError, "Error: queue file write error")
}

// skipContentChecks records the header_checks(5) tables, which could still reject or reroute the message.
func (c *cleanup) skipContentChecks() {
	for _, parameter := range []string{"header_checks", "body_checks"} {
		if c.config.isSet(parameter) && !c.config.hasReceiveOverride("no_header_body_checks") {
			c.recorder.skip(condition{
				parameter: parameter,
				check:     parameter,
				reason:    "it depends on the content of the mail",
			})
		}
	}
}
