package route

import (
	"cmp"
	"slices"
	"strings"
)

// A delivery is the queue manager's decision for one final recipient.
type delivery struct {
	Recipient
	staysQueued bool // the message stays in the queue instead of being delivered now
}

// bounces reports whether the recipient goes to the error transport.
func (d delivery) bounces() bool {
	return strings.HasPrefix(d.Transport, transportError+":")
}

// undisclosedDelivery returns the delivery for a recipient whose transport the caller may not see.
func undisclosedDelivery(recipient string) delivery {
	return delivery{Recipient: Recipient{Address: recipient}}
}

// A queueManager models how qmgr(8) assigns a transport to each recipient of a queue file. See qmgr_message_resolve in
// qmgr_message.c.
type queueManager struct {
	*services // the recorder, config and other services of the trace

	transports []string // the delivery services in master.cf; nil if they are unknown
}

func newQueueManager(svc *services, transports []string) *queueManager {
	return &queueManager{
		services:   svc,
		transports: transports,
	}
}

// route returns one delivery for each distinct recipient. A REDIRECT action takes precedence over a content filter, and
// a content filter takes precedence over normal address resolution.
func (q *queueManager) route(file queueFile) []delivery {
	if file.redirect != "" {
		target := q.rewriter.standardize(file.redirect)
		q.recorder.explain("", "REDIRECT replaces all recipients by %s.", target)
		file.recipients = []string{target}
		file.filter = ""
	}

	var deliveries []delivery
	for _, recipient := range q.distinct(file.recipients) {
		if file.filter != "" {
			deliveries = append(deliveries, q.routeToFilter(recipient, file.filter))
		} else {
			deliveries = append(deliveries, q.routeToDestination(recipient, file.sender))
		}
	}
	return deliveries
}

// distinct removes the addresses that repeat an earlier one, ignoring case.
func (q *queueManager) distinct(addresses []string) []string {
	var result []string
	seen := make(map[string]bool)
	for _, address := range addresses {
		folded := q.config.fold(address)
		if !seen[folded] {
			seen[folded] = true
			result = append(result, address)
		}
	}
	return result
}

// routeToFilter sends a recipient to the content filter transport:nexthop. See FILTER_README.
func (q *queueManager) routeToFilter(recipient, filter string) delivery {
	q.recorder.explain("content_filter",
		"The mail goes to the filter %s. Whatever the filter re-injects is a new message.", filter)

	transport, nexthop, _ := strings.Cut(filter, ":")
	available := q.checkTransport(transport)

	_, domain := splitAddress(recipient)
	nexthop = cmp.Or(nexthop, q.config.value("default_filter_nexthop"), domain)
	return delivery{
		Recipient: Recipient{
			Address:   recipient,
			Transport: transport + ":" + nexthop,
		},
		staysQueued: !available,
	}
}

// routeToDestination sends a recipient to the transport that its address resolves to.
func (q *queueManager) routeToDestination(recipient, sender string) delivery {
	if q.privacy.isForeign(recipient) {
		q.privacy.skipForeign(recipient)
		return undisclosedDelivery(recipient)
	}

	localPart, _ := splitAddress(recipient)
	dest, err := q.resolver.resolve(recipient, sender)
	switch {
	case err != nil:
		dest.transport = transportRetry
		dest.nexthop = statusSystemError.prefix("address resolver failure")
	case dest.malformed:
		dest.transport = transportError
		dest.nexthop = statusBadRecipientSyntax.prefix("bad address syntax")
	case dest.hidden:
		q.recorder.record(Step{
			Why:     "The token may not see the transport for " + recipient + ".",
			Unknown: true,
		})
		return undisclosedDelivery(recipient)
	case dest.class == localClass && isDoubleBounceSender(q.config, localPart):
		// Postfix discards mail to this address, so that an undeliverable notification cannot cause a loop.
		dest.transport = transportDiscard
		dest.nexthop = "undeliverable postmaster notification discarded"
		dest.parameter = "double_bounce_sender"
	}

	q.explainDestination(recipient, dest)
	available := q.checkTransport(dest.transport)
	return delivery{
		Recipient: Recipient{
			Address:   recipient,
			Transport: dest.transport + ":" + dest.nexthop,
		},
		staysQueued: !available,
	}
}

// checkTransport reports whether a transport takes mail out of the queue now. If a setting prevents that, it records a
// step that names the setting.
func (q *queueManager) checkTransport(transport string) bool {
	if transport == transportRetry {
		return false
	}
	if q.config.hasWord("defer_transports", transport) {
		q.recorder.explain("defer_transports", "Mail for the transport %s waits until the queue is flushed.", transport)
		return false
	}
	if q.transports != nil && !slices.Contains(q.transports, transport) {
		q.recorder.explain("", "master.cf has no transport %q, so the mail stays in the queue.", transport)
		return false
	}
	return true
}

// explainDestination records what the transport does with a recipient.
func (q *queueManager) explainDestination(recipient string, dest destination) {
	switch dest.transport {
	case transportError:
		q.recorder.explain(dest.parameter, "Mail for %s cannot be delivered: %s.", recipient, dest.nexthop)
	case transportRetry:
		q.recorder.explain(dest.parameter, "Mail for %s stays in the queue: %s.", recipient, dest.nexthop)
	case transportDiscard:
		q.recorder.explain(dest.parameter, "Mail for %s is discarded.", recipient)
	case transportLocal:
		q.recorder.explain(dest.parameter,
			"Mail for %s goes to local(8), whose aliases and .forward files may redirect it.", recipient)
		q.explainLocalAlias(recipient)
	default:
		q.recorder.explain(dest.parameter, "Mail for %s goes by %s to %s.", recipient, dest.transport, dest.nexthop)
		if q.isUnlisted(recipient, dest.class) {
			q.recorder.explain(dest.class.recipientsParameter,
				"%s is not a known address, so its delivery may fail.", recipient)
		}
	}
}

// explainLocalAlias records the aliases(5) entry that local(8) will find for a recipient. The trace does not follow the
// alias, so an unreadable table does not change the outcome.
func (q *queueManager) explainLocalAlias(recipient string) {
	localPart, _ := splitAddress(recipient)

	// local(8) looks up the name with and without its extension in tables of every type.
	keys := localPartKeys(q.config, q.config.fold(localPart), "")
	for i := range keys {
		keys[i].full = true
	}
	req := search{
		parameter:   "alias_maps",
		tables:      q.config.words("alias_maps"),
		keys:        keys,
		matchFormat: "%[1]s is a local alias for %[2]s.",
		subject:     localPart,
	}

	endAdvisory := q.recorder.beginAdvisory()
	defer endAdvisory()
	_, _ = q.searcher.find(req) // The search records its own result or failure.
}

// isUnlisted reports whether a final recipient is certainly missing from the recipient tables of its virtual mailbox or
// relay domain, as when an alias names a deleted mailbox. This does not change the outcome, because the SMTP server
// validates only the address that the client sent.
func (q *queueManager) isUnlisted(recipient string, class addressClass) bool {
	if class == localClass || q.config.peek(class.recipientsParameter) == "" {
		return false
	}

	endAdvisory := q.recorder.beginAdvisory()
	defer endAdvisory()
	unmute := q.recorder.mute()
	defer unmute()

	m, err := q.finder.find(class.recipientMaps(), q.config.fold(recipient))
	return err == nil && !m.found
}
