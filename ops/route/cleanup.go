package route

import (
	"cmp"
	"errors"

	"postraft/dict/mailaddr"
	"postraft/ops/route/internal/smtp"
)

// bccOrigin marks the origin of a BCC recipient, whose DSN options differ from those of any other.
const bccOrigin = "bcc:"

// A queueFile is the envelope of a message as cleanup(8) hands it to the queue manager. Its addresses are in standard
// form, and its aliases have been expanded.
type queueFile struct {
	message

	filter   string // the transport:nexthop of a content filter; empty if there is none
	redirect string // the address that replaces all recipients; empty if there is none
	held     bool
}

// A cleanupRequest is what the daemon that submits a message tells cleanup(8), besides the envelope.
type cleanupRequest struct {
	hasSender       bool // the caller specified a sender
	isForwarded     bool // local(8) submits the message, so it gets no automatic BCC recipients and no content checks
	noMappings      bool
	noContentChecks bool
	noMilters       bool   // non_smtpd_milters do not apply
	filter          string // the content_filter of the submitting daemon
	actions         accessActions
}

// newCleanupRequest returns the request of a daemon that receives mail from outside Postfix.
func newCleanupRequest(receiver *config, hasSender bool) cleanupRequest {
	return cleanupRequest{
		hasSender:       hasSender,
		noMappings:      receiver.hasReceiveOverride("no_address_mappings"),
		noContentChecks: receiver.hasReceiveOverride("no_header_body_checks"),
		noMilters:       receiver.hasReceiveOverride("no_milters") || receiver.service.Command() != "pickup",
		filter:          receiver.value("content_filter"),
	}
}

// A cleanup models cleanup(8), which rewrites the envelope of one message and writes it to the queue. See
// cleanup_addr.c, and "Address rewriting when mail is received" in ADDRESS_REWRITING_README.
type cleanup struct {
	*services // the recorder, config and other services of the trace

	request cleanupRequest

	file queueFile          // the result so far
	seen map[recipient]bool // its recipients, case-folded

	// failure is the first failure so far. Like the real daemon, cleanup finishes the current address after a failure,
	// but does not start on another.
	failure *rejection
}

func newCleanup(svc *services, request cleanupRequest) *cleanup {
	return &cleanup{
		services: svc,
		request:  request,
		seen:     make(map[recipient]bool),
	}
}

// enqueue returns the queue file of a message, or else the rejection that defers it. A discarded message has an empty
// queue file, but can still be deferred, because cleanup(8) learns of DISCARD only after it has rewritten the envelope.
func (c *cleanup) enqueue(msg message) (queueFile, *rejection) {
	actions := c.request.actions
	c.file.message = msg
	c.file.recipients = nil
	c.file.sender = c.standardSender(msg.sender)

	if c.request.noMappings {
		c.recorder.explain("receive_override_options", "No aliases are applied at this stage, because of no_address_mappings.")
	} else {
		c.mapSender()
	}
	for _, rcpt := range msg.recipients {
		c.addOriginalRecipient(rcpt)
	}
	if !actions.discard {
		// smtpd(8) writes the DSN options of a BCC action after its address, so the first one has none.
		origin := ""
		for _, bcc := range actions.bcc {
			c.addOriginalRecipient(recipient{
				address: bcc,
				origin:  origin,
			})
			origin = bccOrigin
		}
		c.addAlwaysBCC()
		c.skipContentChecks()
	}

	if c.failure != nil || actions.discard {
		return queueFile{}, c.failure
	}
	c.file.filter = cmp.Or(actions.filter, c.request.filter)
	c.file.redirect = actions.redirect
	c.file.held = actions.hold
	return c.file, nil
}

// fail notes the error of the step that has just been recorded, if there is one. An alias expansion error takes
// precedence in the reply.
func (c *cleanup) fail(err error) {
	switch {
	case errors.Is(err, errAliasLimit):
		c.failure = c.refusal(smtp.NewReply(smtp.CodeLocalError, smtp.StatusContentError, "Alias expansion error"))
	case err != nil && c.failure == nil:
		c.failure = c.refusal(smtp.NewReply(smtp.CodeLocalError, smtp.StatusSystemError, "Error: queue file write error"))
	}
}

// standardSender returns the sender in standard form. Postfix treats MAILER-DAEMON@$myorigin as the null sender.
func (c *cleanup) standardSender(sender string) string {
	sender = c.rewriter.standardize(sender)
	localPart, domain := mailaddr.Split(c.config.fold(sender))
	if localPart == mailerDaemon && domain == c.config.fold(c.rewriter.config.myorigin()) {
		return ""
	}
	return sender
}

// mapSender rewrites the sender, and adds the recipient from sender_bcc_maps (cleanup_addr_sender).
func (c *cleanup) mapSender() {
	const bccParameter = "sender_bcc_maps"

	if !c.request.hasSender {
		for _, pass := range canonicalPasses(envelopeSender) {
			if c.config.hasWord(pass.classesParameter, string(envelopeSender)) {
				c.fail(c.searcher.requireUsableTables(pass.maps.parameter))
			}
		}
		if c.config.isSet(bccParameter) && !c.request.isForwarded {
			c.fail(c.searcher.requireUsableTables(bccParameter))
			c.recorder.skipForSender(bccParameter)
		}
		return
	}

	sender, err := c.canonicalize(c.file.sender, envelopeSender)
	c.fail(err)
	c.file.sender = sender
	c.addAutomaticBCC(bccParameter, sender)
}

// addOriginalRecipient adds a recipient that cleanup(8) receives, and the one from recipient_bcc_maps
// (cleanup_addr_recipient).
func (c *cleanup) addOriginalRecipient(rcpt recipient) {
	if c.failure != nil {
		return
	}
	// A forwarded message has one original recipient, whatever its envelope says.
	if !c.request.isForwarded {
		rcpt.origin += " " + rcpt.address
	}
	if c.request.noMappings {
		rcpt.address = c.rewriter.standardize(rcpt.address)
		c.write(rcpt)
		return
	}

	canonical := c.addRecipient(rcpt)
	if c.privacy.isForeign(canonical) {
		c.privacy.skipForeign(canonical)
		return
	}
	c.addAutomaticBCC("recipient_bcc_maps", canonical)
}

// addAutomaticBCC adds the recipient that the tables in a parameter give for an address, if there is one.
func (c *cleanup) addAutomaticBCC(parameter, address string) {
	if address == "" || c.request.isForwarded {
		return
	}
	maps := addressMaps{
		parameter:   parameter,
		matchFormat: "%[2]s gets a copy of the mail of %[1]s.",
	}
	bcc, err := c.finder.findVisible(maps, address)
	c.fail(err)
	if bcc.found {
		c.addBCC(bcc.value)
	}
}

// addAlwaysBCC adds the recipient in always_bcc, if there is one and the message will be queued.
func (c *cleanup) addAlwaysBCC() {
	bcc := c.config.value("always_bcc")
	if bcc == "" || c.failure != nil || c.request.noMappings || c.request.isForwarded {
		return
	}
	c.recorder.explain("always_bcc", "%s gets a copy of all mail.", bcc)
	c.addBCC(bcc)
}

func (c *cleanup) addBCC(address string) {
	canonical, err := c.canonicalize(c.rewriter.standardize(address), envelopeRecipient)
	c.fail(err)
	c.expand(recipient{
		address: canonical,
		origin:  bccOrigin + canonical,
	})
}

// addRecipient rewrites a recipient and adds it with its aliases expanded. It returns the canonical form of the recipient.
func (c *cleanup) addRecipient(rcpt recipient) string {
	canonical, err := c.canonicalize(c.rewriter.standardize(rcpt.address), envelopeRecipient)
	c.fail(err)
	rcpt.address = canonical
	c.expand(rcpt)
	return canonical
}

// expand adds the result of the virtual aliases of a recipient to the queue file.
func (c *cleanup) expand(rcpt recipient) {
	members, err := c.expandAliases(rcpt.address)
	c.fail(err)
	for _, member := range members {
		rcpt.address = member
		c.write(rcpt)
	}
}

// write adds a recipient to the queue file, unless it is a duplicate. Copies for the same address with different origins
// are not duplicates, unless enable_original_recipient is off (cleanup_out_recipient.c).
func (c *cleanup) write(rcpt recipient) {
	c.searcher.tables.charge(len(rcpt.address))
	key := recipient{address: c.config.fold(rcpt.address)}
	if !c.config.disabled("enable_original_recipient") {
		key.origin = c.config.fold(rcpt.origin)
	}
	if !c.seen[key] {
		c.seen[key] = true
		c.file.recipients = append(c.file.recipients, rcpt)
	}
}

// skipContentChecks records the header_checks(5) tables and the milters, which could still reject or reroute the message.
func (c *cleanup) skipContentChecks() {
	if c.request.isForwarded || c.failure != nil {
		return
	}
	if c.config.isSet("non_smtpd_milters") && !c.request.noMilters {
		c.recorder.skipParameter("non_smtpd_milters", reasonExternal)
	}
	if c.request.noContentChecks {
		return
	}
	for _, parameter := range []string{"header_checks", "body_checks"} {
		if c.config.isSet(parameter) {
			c.fail(c.searcher.requireUsableTables(parameter))
			c.recorder.skipParameter(parameter, "it depends on the content of the message")
		}
	}
}
