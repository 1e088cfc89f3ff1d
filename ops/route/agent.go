package route

import (
	"strconv"
	"strings"

	"postraft/ops/postfix/lagfilter"
	"postraft/ops/route/conf"
	"postraft/ops/route/internal/smtp"
)

// An agent models one delivery agent at work on one message.
type agent struct {
	*services // the recorder, config and other services of the trace

	trace    *trace
	instance *conf.Config // main.cf and master.cf as a whole
	message  message
}

// runAgent hands a batch of deliveries, which share a transport and next hop, to the daemon of that transport.
func (t *trace) runAgent(msg message, batch []delivery) []Destination {
	first := batch[0]
	service := t.tracer.Config.Transport(first.transport)
	if service == nil {
		if first.failure != nil {
			return sameFate(batch, StatusDeferred, *first.failure)
		}
		why := t.recorder.explainCause(CauseUnknownTransport, first.parameter, "master.cf has no transport %q.", first.transport)
		return sameFate(batch, StatusDeferred, why)
	}
	failure := t.start(service)
	if failure != nil {
		return sameFate(batch, StatusDeferred, failure.finding)
	}

	a := &agent{
		services: t.daemon(service),
		trace:    t,
		instance: t.tracer.Config,
		message:  msg,
	}
	switch service.Command() {
	case "smtp", "lmtp":
		return a.deliverSMTP(batch)
	case "error":
		return forEach(batch, a.refuse)
	case "discard":
		return forEach(batch, a.discard)
	case "local":
		return forEach(batch, a.deliverLocal)
	case "virtual":
		return forEach(batch, a.deliverVirtual)
	default:
		return a.deliverToCommand(batch)
	}
}

func forEach(batch []delivery, deliver func(delivery) []Destination) []Destination {
	var destinations []Destination
	for _, d := range batch {
		destinations = append(destinations, deliver(d)...)
	}
	return destinations
}

func delivered(d delivery, reason string) Destination {
	return Destination{
		Address:   d.address,
		Transport: d.hop(),
		Status:    StatusDelivered,
		Reason:    reason,
	}
}

// bounced returns the destination of a copy that the agent refuses permanently. With soft_bounce, it stays in the queue.
func (a *agent) bounced(d delivery, why finding) Destination {
	dest := explainedDestination(d.address, d.hop(), StatusBounced, why)
	if a.config.enabled("soft_bounce") {
		dest.Status = StatusDeferred
		dest.extendReason("soft_bounce prevents the bounce")
	}
	return dest
}

func deferred(d delivery, why finding) Destination {
	return explainedDestination(d.address, d.hop(), StatusDeferred, why)
}

// lookupFailure returns the reason for the lookup that has just failed. A searcher records it before it returns the error.
func (a *agent) lookupFailure() finding {
	return a.recorder.finding
}

// refuse models error(8), which defers mail under the name retry and bounces it under any other.
func (a *agent) refuse(d delivery) []Destination {
	why := a.explainRefusal(d)
	if d.transport == transportRetry {
		return []Destination{deferred(d, why)}
	}
	return []Destination{a.bounced(d, why)}
}

// explainRefusal returns why a delivery has been routed to error(8).
func (a *agent) explainRefusal(d delivery) finding {
	if d.failure != nil {
		return *d.failure // The resolver has recorded it.
	}
	if d.isUnknownAlias() {
		return a.recorder.explainCause(CauseUnknownRecipient, d.parameter, "%s is not a known alias.", d.address)
	}
	_, text := smtp.SplitStatus(d.nexthop, "")
	why := newFinding(d.parameter, "Mail for %s cannot be delivered: %s.", d.address, text)
	a.recorder.recordRoutine(Step{}, why)
	return why
}

// discard models discard(8), which reports success.
func (a *agent) discard(d delivery) []Destination {
	why := a.recorder.explainCause(CauseDiscarded, d.parameter, "Mail for %s goes to discard(8).", d.address)
	return []Destination{explainedDestination(d.address, d.hop(), StatusDelivered, why)}
}

// deliverVirtual models virtual(8).
func (a *agent) deliverVirtual(d delivery) []Destination {
	a.recorder.explain(d.parameter, "Mail for %s goes to virtual(8).", d.address)
	address := a.config.fold(d.address)

	mailbox, err := a.finder.find(virtualMailboxClass.recipientMaps(), address)
	if err != nil {
		return []Destination{deferred(d, a.lookupFailure())}
	}
	if !mailbox.found {
		why := a.recorder.explainCause(CauseUnknownRecipient, "virtual_mailbox_maps", "%s has no virtual mailbox.", d.address)
		if lagfilter.HasUnconditional(a.config.value("virtual_delivery_status_filter")) {
			dest := deferred(d, why)
			dest.extendReason("the message waits in case the mirror is out of date")
			return []Destination{dest}
		}
		return []Destination{a.bounced(d, why)}
	}

	minimumUID, _ := strconv.Atoi(a.config.value("virtual_minimum_uid")) // The daemon has started, so the value is valid.
	if why, ok := a.checkOwnerID("virtual_uid_maps", address, minimumUID); !ok {
		return []Destination{deferred(d, why)}
	}
	if why, ok := a.checkOwnerID("virtual_gid_maps", address, 1); !ok {
		return []Destination{deferred(d, why)}
	}
	return []Destination{delivered(d, "delivered to its virtual mailbox")}
}

// checkOwnerID reports whether the tables in a parameter give a mailbox an acceptable user or group ID, and if not, why.
func (a *agent) checkOwnerID(parameter, address string, minimum int) (why finding, ok bool) {
	maps := addressMaps{
		parameter: parameter,
		kind:      existenceSearch,
	}
	owner, err := a.findQuietly(maps, address)
	if err != nil {
		return a.lookupFailure(), false
	}

	// Like atol(3), Postfix ignores what follows the digits.
	digits := strings.TrimSuffix(owner.value, strings.TrimLeft(owner.value, "0123456789"))
	id, err := strconv.Atoi(digits)
	if err != nil || id < minimum {
		return a.recorder.explainCause(CauseInvalidConfig, parameter, "%s has no valid ID for %s.", parameter, address), false
	}
	return finding{}, true
}

// findQuietly looks up an address, and records the lookup only if it fails.
func (a *agent) findQuietly(maps addressMaps, address string) (match, error) {
	unmute := a.recorder.mute()
	defer unmute()
	return a.finder.find(maps, address)
}

// deliverToCommand models pipe(8) and any other agent. A command that is a content filter is assumed to return the message.
func (a *agent) deliverToCommand(batch []delivery) []Destination {
	first := batch[0]
	if first.toFilter {
		way := a.commandReinjection(first.transport)
		a.trace.assumePassesOn(first.transport, way.Service)
		return a.sendBack(way, a.message.sender, batch)
	}
	return forEach(batch, func(d delivery) []Destination {
		a.recorder.explain(d.parameter, "Mail for %s goes to the command of %s.", d.address, a.service)
		return []Destination{a.handOver(d, "handed over to the command of the transport "+d.transport)}
	})
}

// commandReinjection returns how the command of a filter transport returns a message. Such a command usually runs
// sendmail(1). If that would filter the message again, it must use SMTP.
func (a *agent) commandReinjection(transport string) conf.Reinjection {
	pickup := a.instance.Pickup()
	pickupFilter, _, _ := strings.Cut(pickup.Value("content_filter"), ":")
	if pickupFilter == transport {
		bySMTP := a.instance.Reinjection("")
		if bySMTP.Service != nil {
			return bySMTP
		}
	}
	return conf.Reinjection{Service: pickup}
}

// deliverSMTP models smtp(8) and lmtp(8), up to the point where another server has the message.
func (a *agent) deliverSMTP(batch []delivery) []Destination {
	first := batch[0]
	protocol := a.service.Command()
	if err := CheckNextHop(protocol, first.nexthop); err != nil {
		why := a.recorder.explainCause(CauseInvalidNextHop, first.parameter, "The next hop %s stops %s(8), because %v.", first.nexthop, protocol, err)
		return sameFate(batch, StatusDeferred, why)
	}
	way := a.smtpReinjection(first)
	if protocol == "smtp" && a.instance.LoopsBack(first.nexthop) {
		return a.bounceLoop(batch)
	}

	sender, mapped, err := a.prepareSMTP(protocol, batch)
	if err != nil {
		return sameFate(batch, StatusDeferred, a.lookupFailure())
	}
	if way.Service != nil {
		return a.sendBack(way, sender, mapped)
	}
	return forEach(mapped, a.handToNextHop)
}

// smtpReinjection returns how a delivery comes back to this instance. Its Service is nil if it does not.
func (a *agent) smtpReinjection(d delivery) conf.Reinjection {
	if d.toFilter || a.instance.ServerAt(d.nexthop) != nil {
		return a.trace.findReinjection(d.nexthop)
	}
	return conf.Reinjection{}
}

// bounceLoop models the error "mail loops back to myself".
func (a *agent) bounceLoop(batch []delivery) []Destination {
	first := batch[0]
	why := a.recorder.explainCause(CauseMailLoop, first.parameter, "The next hop %s is this host itself.", first.nexthop)
	return forEach(batch, func(d delivery) []Destination {
		return []Destination{a.bounced(d, why)}
	})
}

// handToNextHop returns the destination of a copy that another SMTP or LMTP server receives.
func (a *agent) handToNextHop(d delivery) []Destination {
	reason := "handed over by " + strings.ToUpper(a.service.Command()) + " to " + d.nexthop
	if d.toFilter {
		return []Destination{delivered(d, reason+", a filter for which master.cf has no re-injection service")}
	}
	why := newFinding(d.parameter, "Mail for %s goes by %s to %s.", d.address, d.transport, d.nexthop)
	a.recorder.recordRoutine(Step{HandsOver: Recipient{Address: d.address, Transport: d.hop()}}, why)
	return []Destination{a.handOver(d, reason)}
}

// prepareSMTP returns the sender and the deliveries as the generic(5) tables rewrite them. It fails if one of the tables
// that every delivery needs is out of order.
func (a *agent) prepareSMTP(protocol string, batch []delivery) (sender string, mapped []delivery, err error) {
	needed := []string{"_generic_maps", "_tls_policy_maps", "_header_checks", "_body_checks"}
	if a.config.enabled(protocol + "_sasl_auth_enable") {
		needed = append(needed, "_sasl_password_maps")
	}
	for _, suffix := range needed {
		if err := a.searcher.requireUsableTables(protocol + suffix); err != nil {
			return "", nil, err
		}
	}

	for _, d := range batch {
		d.address, err = a.mapGeneric(protocol, d.address)
		if err != nil {
			return "", nil, err
		}
		mapped = append(mapped, d)
	}
	if a.message.sender == "" {
		return "", mapped, nil
	}
	sender, err = a.mapGeneric(protocol, a.message.sender)
	return sender, mapped, err
}

// handOver returns the destination of a copy that leaves Postfix. It warns of a recipient that is missing from the tables
// of its virtual mailbox or relay domain, as when an alias names a deleted mailbox: the SMTP server has validated only the
// address that the client sent. An address with its own transport goes to a server that those tables know nothing about.
func (a *agent) handOver(d delivery, reason string) Destination {
	dest := delivered(d, reason)
	parameter := d.class.recipientsParameter
	if d.class == localClass || d.hasOwnTransport || a.config.value(parameter) == "" {
		return dest
	}

	// Postfix makes no such lookup, so a failure changes nothing.
	unlisted := false
	a.recorder.isolate(func() {
		listing, err := a.findQuietly(d.class.recipientMaps(), a.config.fold(d.resolved))
		unlisted = err == nil && !listing.found
	})
	if unlisted {
		a.recorder.explainCause(CauseUnlistedRecipient, parameter, "%s is not a known address, so its delivery may fail.", d.resolved)
		dest.Cause = CauseUnlistedRecipient
		dest.Reason = parameter + " does not list " + d.resolved
		dest.plainReason = dest.Address + " has no known mailbox"
	}
	return dest
}

// sendBack follows a batch that returns to this instance. A filter passes on the replies that it gets, so the agent
// bounces or defers the recipients that the service refuses.
func (a *agent) sendBack(way conf.Reinjection, sender string, batch []delivery) []Destination {
	msg := a.message
	msg.sender = sender
	msg.recipients = nil
	for _, d := range batch {
		// An external filter is assumed to drop the DSN options, which distinguish the copies for one address.
		if way.Service != a.instance.ServerAt(d.nexthop) {
			d.origin = ""
		}
		msg.recipients = append(msg.recipients, d.recipient)
	}
	received := a.trace.reinject(way, msg)

	var destinations []Destination
	for _, rejected := range received.rejections {
		d := batch[0]
		d.address = rejected.address
		if rejected.rejection.isPermanent() {
			destinations = append(destinations, a.bounced(d, rejected.rejection.finding))
		} else {
			destinations = append(destinations, deferred(d, rejected.rejection.finding))
		}
	}
	_, onward := a.trace.deliver(received)
	return append(destinations, onward...)
}
