package route

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/route/conf"
	"postraft/ops/route/internal/smtp"
)

// maxPasses bounds how often a message may enter the instance, as Postfix's default hopcount_limit does.
const maxPasses = 50

// A message is the envelope of a message on its way into cleanup(8).
type message struct {
	sender     string // empty for the null sender and for an unspecified sender
	recipients []recipient

	deliveredTo []string // the addresses in its Delivered-To: headers, case-folded
	passes      []pass   // the SMTP services that it has been through
}

type recipient struct {
	address string

	// origin tells apart copies for the same address, like the original recipient and DSN options in a queue file.
	origin string
}

// A pass is the arrival of a message at a service.
type pass struct {
	service   *conf.Service
	recipient string // the first one
}

// A receipt is what a service has made of a message.
type receipt struct {
	rejections []rejectedRecipient
	file       queueFile // has no recipients if nothing was queued
	discarded  bool

	// handedOver has the copies that a before-queue filter keeps from entering the queue of this instance.
	handedOver []Destination
}

// A rejectedRecipient is a recipient that a service has not accepted.
type rejectedRecipient struct {
	address   string
	rejection *rejection
}

// rejectAll adds the same rejection for several recipients.
func (r *receipt) rejectAll(recipients []recipient, why *rejection) {
	for _, rcpt := range recipients {
		r.rejections = append(r.rejections, rejectedRecipient{
			address:   rcpt.address,
			rejection: why,
		})
	}
}

// Destinations returns where the copies for an address end up once Postfix has accepted the message. The address is in
// the form that dict.RecipientAddresses returns.
//
// Unlike Trace, it shows what the address tables alone do. It leaves out restrictions, content filters and automatic BCC
// recipients, and assumes that every daemon starts. A failure of the whole message is its only Destination.
func (tracer Tracer) Destinations(address string) []Destination {
	t := beginTableTrace(tracer)
	defer t.end()
	msg := message{recipients: []recipient{{address: address}}}
	file, refusal := t.submit(tracer.Config.Master().Cleanup(), cleanupRequest{isForwarded: true}, msg)

	var destinations []Destination
	if refusal == nil {
		_, destinations = t.deliver(receipt{file: file})
	} else {
		destinations = append(destinations, explainedDestination(address, "", StatusDeferred, refusal.finding))
	}
	if t.recorder.aborted() {
		return []Destination{explainedDestination(address, "", StatusUnknown, t.recorder.abortReason)}
	}
	return destinations
}

// Members returns the standard addresses in the value of a virtual alias, in the form that Destinations takes.
func (tracer Tracer) Members(value string) []string {
	t := beginTableTrace(tracer)
	defer t.end()
	daemon := t.daemon(tracer.Config.Master().Cleanup())
	var addresses []string
	for _, member := range dict.ParseRecipients(value) {
		addresses = append(addresses, daemon.rewriter.standardizeMember(member))
	}
	return addresses
}

// TraceTables is Trace for a caller that is concerned only with the content of the tables. It assumes that every daemon starts and can
// open its tables. It leaves Result.Steps and Result.Problems empty, which makes it faster.
func (tracer Tracer) TraceTables(m Mail) (Result, error) {
	tracer.tablesOnly = true
	return tracer.Trace(m)
}

// receive hands a message to a service that runs postscreen(8), smtpd(8) or pickup(8).
func (t *trace) receive(service *conf.Service, from peer, msg message) receipt {
	if service.Command() == "pickup" {
		return t.pickUp(service, msg)
	}

	var received receipt
	refusal := t.connect(service, from)
	if refusal != nil {
		received.rejectAll(msg.recipients, refusal)
		return received
	}

	server := newSMTPServer(t, service.Server(), from)
	accepted := server.receive(msg, &received)
	if len(accepted.recipients) == 0 {
		return received
	}

	if server.config.isSet("smtpd_proxy_filter") {
		filtered := t.passThroughProxyFilter(server.services, accepted)
		for _, rejected := range filtered.rejections {
			rejected.rejection = server.finish(rejected.rejection, from.client)
			received.rejections = append(received.rejections, rejected)
		}
		filtered.rejections = received.rejections
		return filtered
	}

	file, refusal := newCleanup(t.daemon(service.Server().Cleanup()), server.cleanupRequest()).enqueue(accepted)
	if refusal != nil {
		received.rejectAll(accepted.recipients, server.finish(refusal, from.client))
		return received
	}
	received.file = file
	received.discarded = server.actions.discard
	return received
}

// connect returns the rejection of a client that does not get as far as the greeting of smtpd(8), or nil.
func (t *trace) connect(service *conf.Service, from peer) *rejection {
	if service.Command() == "postscreen" {
		refusal := t.start(service)
		if refusal != nil {
			return refusal
		}
		screener := &postscreen{services: t.daemon(service)}
		refusal = screener.screen(from.client)
		if refusal != nil {
			return refusal
		}
	}
	return t.start(service.Server())
}

// pickUp receives a message that a program has submitted with sendmail(1). That command always succeeds: if the message
// cannot be queued, it waits in the maildrop directory.
func (t *trace) pickUp(service *conf.Service, msg message) receipt {
	var file queueFile
	refusal := t.start(service)
	if refusal == nil {
		request := newCleanupRequest(t.daemon(service).config, t.hasSender)
		file, refusal = t.submit(service.Cleanup(), request, msg)
	}
	if refusal == nil {
		return receipt{file: file}
	}

	var received receipt
	for _, rcpt := range msg.recipients {
		received.handedOver = append(received.handedOver, explainedDestination(rcpt.address, "", StatusDeferred, refusal.finding))
	}
	return received
}

// submit hands a message from another daemon to a cleanup(8) service.
func (t *trace) submit(service *conf.Service, request cleanupRequest, msg message) (queueFile, *rejection) {
	for _, needed := range []*conf.Service{service, service.Rewrite()} {
		refusal := t.start(needed)
		if refusal != nil {
			return queueFile{}, refusal
		}
	}
	return newCleanup(t.daemon(service), request).enqueue(msg)
}

// passThroughProxyFilter follows a message through smtpd_proxy_filter. The client gets the replies of the service behind
// the filter. See SMTPD_PROXY_README.
func (t *trace) passThroughProxyFilter(server *services, msg message) receipt {
	const parameter = "smtpd_proxy_filter"
	filter := server.config.value(parameter)
	t.recorder.explain(parameter, "The message passes through the filter at %s before it is queued.", filter)

	way := t.findReinjection(filter)
	if way.Service != nil {
		return t.reinject(way, msg)
	}

	var received receipt
	for _, rcpt := range msg.recipients {
		received.handedOver = append(received.handedOver, Destination{
			Address:   rcpt.address,
			Transport: "smtp:" + filter,
			Status:    StatusDelivered,
			Reason:    "handed over to the filter at " + filter + ", for which master.cf has no re-injection service",
		})
	}
	return received
}

// findReinjection returns how a message that is sent to the filter at a next hop returns to this instance, and records
// what that assumes.
func (t *trace) findReinjection(nexthop string) conf.Reinjection {
	own := t.tracer.Config.ServerAt(nexthop)
	if own != nil {
		return conf.Reinjection{
			Service: own,
			Client:  localClient.addr,
		}
	}

	way := t.tracer.Config.Reinjection(nexthop)
	if way.Service != nil {
		t.assumePassesOn("at "+strings.TrimPrefix(nexthop, "inet:"), way.Service)
	}
	return way
}

// assumePassesOn records the assumption that a filter returns the message to a service.
func (t *trace) assumePassesOn(filter string, service *conf.Service) {
	t.recorder.assume("The filter " + filter + " passes the message on unchanged to the service " + service.String() + ".")
}

// reinject hands a message to a service of this instance again. It refuses a message that has come the same way before,
// which Postfix does when the message has too many Received: headers.
func (t *trace) reinject(way conf.Reinjection, msg message) receipt {
	arrival := pass{
		service:   way.Service,
		recipient: msg.recipients[0].address,
	}
	if slices.Contains(msg.passes, arrival) || len(msg.passes) >= maxPasses {
		t.recorder.explainCause(CauseMailLoop, "hopcount_limit",
			"The service %s sends the message to the same filter in a loop.", way.Service)
		var received receipt
		received.rejectAll(msg.recipients, &rejection{
			reply:   smtp.NewReply(smtp.CodeTransactionFailed, smtp.StatusRoutingError, "Error: too many hops"),
			finding: t.recorder.finding,
		})
		return received
	}
	msg.passes = append(slices.Clip(msg.passes), arrival)

	t.recorder.explain("", "The message returns through the service %s.", way.Service)
	filter := smtpClient{
		addr:    way.Client,
		trusted: !way.Client.IsValid(),
	}
	if way.Client.IsLoopback() {
		filter.name = localClient.name
	}
	return t.receive(way.Service, peer{client: filter, isFilter: true}, msg)
}
