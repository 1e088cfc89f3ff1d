package route

import (
	"cmp"
	"strconv"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/route/conf"
	"postraft/ops/route/internal/smtp"
)

// A delivery is the queue manager's decision for one recipient of a queue file.
type delivery struct {
	recipient
	destination

	toFilter bool     // the transport is a content filter
	failure  *finding // why the queue manager has chosen the error or retry transport itself
	withheld bool     // the caller may not learn what becomes of the recipient
}

// hop returns transport:nexthop, or "" if the caller may not see it.
func (d delivery) hop() string {
	if d.transport == "" {
		return ""
	}
	return d.transport + ":" + d.nexthop
}

// deliver follows the copies of a received message to their ends. It also returns the distinct recipients with the
// transports that the queue manager chooses for them.
func (t *trace) deliver(received receipt) ([]Recipient, []Destination) {
	var recipients []Recipient
	for _, dest := range received.handedOver {
		recipients = append(recipients, Recipient{
			Address:   dest.Address,
			Transport: dest.Transport,
		})
	}
	if len(received.file.recipients) == 0 {
		return recipients, received.handedOver
	}

	qmgr := &queueManager{
		services: t.daemon(t.tracer.Config.QueueManager()),
		trace:    t,
		file:     received.file,
	}
	deliveries := qmgr.route()
	if t.recorder.aborted() {
		return nil, nil
	}
	return qmgr.distinct(deliveries), qmgr.dispatch(deliveries)
}

// A queueManager models how qmgr(8) assigns a transport to each recipient of a queue file, and hands the recipients to
// the delivery agents. See qmgr_message_resolve in qmgr_message.c.
type queueManager struct {
	*services // the recorder, config and other services of the trace

	trace *trace
	file  queueFile
}

// route returns one delivery for each recipient. A REDIRECT action takes precedence over a content filter, and a content
// filter takes precedence over normal address resolution.
func (q *queueManager) route() []delivery {
	recipients := q.file.recipients
	filter := q.file.filter
	if q.file.redirect != "" {
		target := q.rewriter.standardize(q.file.redirect)
		q.recorder.explain("", "REDIRECT replaces all recipients by %s.", target)
		recipients = []recipient{{address: target}}
		filter = ""
	}

	deliveries := make([]delivery, 0, len(recipients))
	for _, rcpt := range recipients {
		if filter != "" {
			deliveries = append(deliveries, q.routeToFilter(rcpt, filter))
		} else {
			deliveries = append(deliveries, q.routeToDestination(rcpt))
		}
	}
	return deliveries
}

// distinct returns the recipients of deliveries, without those that repeat an earlier address in any case.
func (q *queueManager) distinct(deliveries []delivery) []Recipient {
	var recipients []Recipient
	seen := make(map[string]bool)
	for _, d := range deliveries {
		folded := q.config.fold(d.address)
		if !seen[folded] {
			seen[folded] = true
			recipients = append(recipients, Recipient{
				Address:   d.address,
				Transport: d.hop(),
			})
		}
	}
	return recipients
}

// routeToFilter sends a recipient to the content filter transport:nexthop. See FILTER_README.
func (q *queueManager) routeToFilter(rcpt recipient, filter string) delivery {
	q.recorder.explain("content_filter", "The message goes to the filter %s.", filter)

	d := delivery{
		recipient: rcpt,
		toFilter:  true,
		withheld:  q.privacy.isForeign(rcpt.address),
	}
	domain := mailaddr.Domain(rcpt.address)
	transport, nexthop, _ := strings.Cut(filter, ":")
	d.transport = transport
	d.nexthop = cmp.Or(nexthop, q.config.value("default_filter_nexthop"), domain)
	d.parameter = "content_filter"
	return d
}

func (q *queueManager) routeToDestination(rcpt recipient) delivery {
	d := delivery{recipient: rcpt}
	if q.privacy.isForeign(rcpt.address) {
		q.privacy.skipForeign(rcpt.address)
		d.withheld = true
		return d
	}

	dest, err := q.resolver.resolve(rcpt.address, q.file.sender)
	localPart := mailaddr.LocalPart(dest.resolved)
	switch {
	case err != nil:
		dest.transport = transportRetry
		dest.nexthop = smtp.StatusSystemError.Prefix("address resolver failure")
		d.failure = new(q.recorder.finding)
	case dest.malformed:
		dest.transport = transportError
		dest.nexthop = smtp.StatusBadRecipientSyntax.Prefix("bad address syntax")
		q.recorder.explainCause(CauseInvalidAddress, "", "%s is not a valid address.", dest.resolved)
		d.address = dest.resolved
		d.failure = new(q.recorder.finding)
	case dest.hidden:
		q.recorder.record(Step{Unknown: true}, newFinding("", "The token may not see the transport for %s.", rcpt.address))
		d.withheld = true
		return d
	case dest.class == localClass && isDoubleBounceSender(q.config, localPart):
		// Postfix discards mail to this address, so that an undeliverable notification cannot cause a loop.
		dest.transport = transportDiscard
		dest.nexthop = "undeliverable postmaster notification discarded"
		dest.parameter = "double_bounce_sender"
	default:
		d.address = dest.resolved
	}
	d.destination = dest
	return d
}

// dispatch hands each delivery to the agent of its transport, and returns where the copies end up.
func (q *queueManager) dispatch(deliveries []delivery) []Destination {
	var destinations []Destination
	for _, batch := range q.batches(deliveries) {
		// The message has been accepted, so a table that the agent cannot read hides only the fate of this batch.
		var results []Destination
		ending := q.recorder.isolate(func() { results = q.dispatchBatch(batch) })
		if ending.aborted() {
			q.recorder.unreadable = q.recorder.unreadable || !ending.abortIsHidden
			results = sameFate(batch, StatusUnknown, ending.abortReason)
		}
		destinations = append(destinations, results...)
	}
	return destinations
}

// batches groups the deliveries that return to this instance as one message. Any other delivery is a batch of its own.
func (q *queueManager) batches(deliveries []delivery) [][]delivery {
	var batches [][]delivery
	open := make(map[string]int) // the index of the last batch for each transport:nexthop
	for _, d := range deliveries {
		if d.withheld || (!d.toFilter && q.trace.tracer.Config.ServerAt(d.nexthop) == nil) {
			batches = append(batches, []delivery{d})
			continue
		}

		key := q.config.fold(d.hop())
		i, ok := open[key]
		if !ok || len(batches[i]) == q.recipientLimit(d.transport) {
			i = len(batches)
			open[key] = i
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], d)
	}
	return batches
}

// recipientLimit returns how many recipients one delivery of a transport may have. Zero means any number.
func (q *queueManager) recipientLimit(transport string) int {
	for _, parameter := range []string{transport + "_destination_recipient_limit", "default_destination_recipient_limit"} {
		limit, err := strconv.Atoi(q.config.value(parameter))
		if err == nil {
			return limit
		}
	}
	return 0
}

func (q *queueManager) dispatchBatch(batch []delivery) []Destination {
	first := batch[0]
	if q.file.held {
		q.recorder.explainCause(CauseHeld, "", "The action HOLD keeps the message in the hold queue.")
		return sameFate(batch, StatusDeferred, q.recorder.finding)
	}
	for _, needed := range []*conf.Service{q.service, q.service.Rewrite()} {
		failure := q.trace.start(needed)
		if failure != nil {
			return sameFate(batch, StatusDeferred, failure.finding)
		}
	}
	if first.withheld {
		return sameFate(batch, StatusUnknown, newFinding("", "The token may not see what becomes of %s.", first.address))
	}
	if q.config.hasWord("defer_transports", first.transport) {
		q.recorder.explainCause(CauseHeld, "defer_transports",
			"Mail for the transport %s waits until the queue is flushed.", first.transport)
		return sameFate(batch, StatusDeferred, q.recorder.finding)
	}
	return q.trace.runAgent(q.file.message, batch)
}

// sameFate returns the destinations of deliveries that all fail for one reason.
func sameFate(batch []delivery, status Status, why finding) []Destination {
	destinations := make([]Destination, 0, len(batch))
	for _, d := range batch {
		destinations = append(destinations, explainedDestination(d.address, d.hop(), status, why))
	}
	return destinations
}

// explainedDestination returns a destination whose reason and cause are those of a finding.
func explainedDestination(address, hop string, status Status, why finding) Destination {
	sentence := why.sentence()
	return Destination{
		Address:      address,
		Transport:    hop,
		Status:       status,
		Reason:       clause(sentence),
		Cause:        why.cause,
		SharedReason: clause(why.without(address).sentence()),
		plainReason:  clause(why.plainSentence()),
		stoppedBy:    sentence,
	}
}
