package route

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/route/conf"
	"postraft/ops/route/internal/smtp"
)

// An Outcome is the SMTP server's decision about a message.
type Outcome string

// The possible outcomes of a trace.
const (
	Accepted Outcome = "accepted" // a 2xx reply; the message may still bounce later
	Rejected Outcome = "rejected" // a 5xx reply
	Deferred Outcome = "deferred" // a 4xx reply, or an SMTP server that does not listen or start
	Unknown  Outcome = "unknown"  // the decision depends on something that the trace could not evaluate
)

// A Status says what becomes of one copy of an accepted message.
type Status string

// The statuses of a Destination.
const (
	StatusDelivered Status = "delivered" // this includes handing it over to another host or to an LMTP server
	StatusBounced   Status = "bounced"
	StatusDeferred  Status = "deferred" // it stays in the queue

	// StatusUnknown means that a table or file is unreadable, or that the caller may not see it.
	StatusUnknown Status = "unknown"
)

// A Cause classifies why a message or a copy does not arrive. It is empty for an ordinary delivery, and for a refusal that
// an access table, a restriction or the error transport asks for.
type Cause string

// The causes.
const (
	CauseUnknownRecipient Cause = "unknown-recipient" // no table of the recipient's address class lists it
	CauseAliasLoop        Cause = "alias-loop"        // or an expansion that exceeds a limit
	CauseUnknownTransport Cause = "unknown-transport" // master.cf lacks the transport
	CauseInvalidNextHop   Cause = "invalid-next-hop"  // smtp(8) or lmtp(8) cannot parse it
	CauseInvalidAction    Cause = "invalid-action"    // an access table has a value that Postfix does not understand
	CauseInvalidAddress   Cause = "invalid-address"
	CauseLookupFailure    Cause = "lookup-failure" // a lookup fails, or finds a value that Postfix cannot use
	CauseMailLoop         Cause = "mail-loop"      // the message keeps returning to this instance
	CauseHeld             Cause = "held"           // by the action HOLD or by defer_transports
	CauseDiscarded        Cause = "discarded"

	// CauseUnlistedRecipient comes with StatusDelivered. The recipient tables of the domain lack the address, so the
	// server that gets the copy will probably refuse it.
	CauseUnlistedRecipient Cause = "unlisted-recipient"

	CauseMissingTable    = Cause(conf.MissingTable)
	CauseUnapprovedTable = Cause(conf.UnapprovedTable)
	CauseUnusableTable   = Cause(conf.UnusableTable)
	CauseInvalidConfig   = Cause(conf.InvalidConfig)
)

// A Result describes what Postfix would do with one message. Its slices are never nil, except for Unless and Remarks.
//
// It gives two answers. Result and Destinations say what happens if every check in Conditions passes. Outcome and
// Recipients say only what is certain, and end at the first transport.
type Result struct {
	// Address is Mail.To, unchanged.
	Address string `json:"address"`

	// Verdict states Result and the fate of the copies in one sentence, with the reason.
	Verdict string `json:"verdict"`

	// PlainVerdict is Verdict for a reader who does not know Postfix. It is empty unless the reason is a restriction or an
	// unlisted recipient.
	PlainVerdict string `json:"plain_verdict,omitempty"`

	// Reason is the clause in Verdict that says why a message is rejected or deferred. It is empty for any other message.
	Reason string `json:"-"`

	// Result is the SMTP result if no check in Conditions intervenes. It is Unknown only if a table that decides the
	// destination cannot be read.
	Result Outcome `json:"result"`

	// Cause classifies a Result of Rejected or Deferred.
	Cause Cause `json:"cause,omitempty"`

	// Destinations says where each copy of an accepted message ends up, after content filters and local(8).
	Destinations []Destination `json:"destinations"`

	// Conditions lists the checks that were not evaluated and could stop the message.
	Conditions []Condition `json:"conditions"`

	// Problems lists the faults in the configuration of the daemons that handle the message, whether or not they affect it.
	Problems []conf.Problem `json:"problems"`

	// Remarks are sentences about the state of the host, which change nothing else in the Result. A Tracer adds none.
	Remarks []string `json:"remarks,omitempty"`

	// Node is the relay that the trace is about. A Tracer leaves it empty.
	Node string `json:"node,omitempty"`

	// Service is the name/type of the service that receives the message. It is empty if there is none.
	Service string `json:"service"`

	Outcome Outcome `json:"outcome"`

	// Summary states the outcome in one or two sentences.
	Summary string `json:"summary"`

	// Assumes has sentences about the service, the client and the filters that the trace assumed.
	Assumes string `json:"assumes"`

	// Unless names the checks that were not evaluated before the message was queued.
	Unless []string `json:"unless,omitempty"`

	// Otherwise is set if the checks in Unless make the outcome Unknown. Otherwise, Reply and Recipients then describe
	// what happens if none of those checks makes a decision.
	Otherwise Outcome `json:"otherwise,omitempty"`

	// Reply is the SMTP reply that rejects the message or, for an accepted message, the reply to RCPT TO. It is empty if
	// the client gets no reply.
	Reply string `json:"reply,omitempty"`

	// Recipients lists the distinct recipients of an accepted message as it is first queued.
	Recipients []Recipient `json:"recipients"`

	// Steps lists the lookups and decisions in the order of their first occurrence.
	Steps []Step `json:"steps"`
}

// FailuresFirst returns the destinations with those first that need attention, for a display that shows only a few.
func (r Result) FailuresFirst() []Destination {
	var failures, others []Destination
	for _, dest := range r.Destinations {
		if dest.Status == StatusDelivered && dest.Cause == "" {
			others = append(others, dest)
		} else {
			failures = append(failures, dest)
		}
	}
	return append(failures, others...)
}

// A Recipient is an address that the queue manager hands to a transport.
type Recipient struct {
	Address   string `json:"address"`
	Transport string `json:"transport"` // transport:nexthop; empty if the caller may not see it
}

// A Destination is the end of the way for one copy of a message.
type Destination struct {
	Address   string `json:"address"`
	Transport string `json:"transport"` // transport:nexthop; empty if the caller may not see it
	Status    Status `json:"status"`
	Reason    string `json:"reason"` // a clause that explains Status
	Cause     Cause  `json:"cause,omitempty"`
	File      string `json:"-"` // the file that an alias or a .forward file of local(8) names, such as /dev/null

	// SharedReason is Reason without the address, so it is equal for all copies that one fault stops. It is not meant to be shown, and
	// is empty if the copy is delivered.
	SharedReason string `json:"-"`

	// plainReason replaces Reason in Result.PlainVerdict. It is empty if Reason needs no other words.
	plainReason string

	// stoppedBy is the Why of the step that has bounced, deferred or discarded the copy. It is empty if the copy is delivered.
	stoppedBy string
}

// extendReason appends a clause to the reason of a copy that is not delivered.
func (d *Destination) extendReason(more string) {
	d.Reason += ", and " + more
	d.SharedReason += ", and " + more
	if d.plainReason != "" {
		d.plainReason += ", and " + more
	}
}

// A Condition is a check that was not evaluated.
type Condition struct {
	Parameter string `json:"parameter"` // the main.cf parameter that configures the check, if there is one
	Check     string `json:"check"`
	Why       string `json:"why"` // a clause that says why the check was not evaluated

	// Needs is the part of the Mail that the check depends on, and that the caller has left open. It is empty if there is another reason.
	Needs Input `json:"needs,omitempty"`
}

// An Input is an optional part of a Mail.
type Input string

// The inputs. Their values are part of the API.
const (
	InputSender Input = "from"
	InputClient Input = "client"
	InputHelo   Input = "helo"
)

// A Step is one lookup or decision.
type Step struct {
	Parameter string `json:"parameter"`         // the main.cf parameter responsible, if there is one
	Table     string `json:"table"`             // as written in main.cf; empty if the step is not a lookup
	Key       string `json:"key"`               // the key that was found or, after a miss, the first key tried
	Value     string `json:"value"`             // the lookup result
	Why       string `json:"why"`               // the explanation, in complete sentences
	Found     bool   `json:"found"`             // the lookup found Key
	Unknown   bool   `json:"unknown,omitempty"` // Postfix's result for this step is unknown
	Entry     *Entry `json:"entry,omitempty"`   // nil unless Key was found in a raft table

	// PlainWhy is Why without the name of an SMTP restriction. It is empty if Why names none.
	PlainWhy string `json:"plain_why,omitempty"`

	// NamesParameter is true if Why names Parameter or mynetworks.
	NamesParameter bool `json:"names_parameter,omitempty"`

	// HandsOver is the recipient whose copy the step sends to another SMTP or LMTP server. It is zero for any other step.
	HandsOver Recipient `json:"hands_over,omitzero"`

	// Detail is true for a step that a reader can do without: a lookup that found nothing, a check that is listed in
	// Result.Conditions, or one of many similar steps for a large alias.
	Detail bool `json:"detail,omitempty"`

	// Decisive is true for the one step that best explains the verdict.
	Decisive bool `json:"decisive,omitempty"`
}

// maxNamed is how many addresses or checks a sentence names before it only counts the rest.
const maxNamed = 4

// A rejection is a daemon's refusal to take a message, with its reason.
type rejection struct {
	reply   *smtp.Reply // nil if the client gets no reply, and so tries again later
	finding finding
}

// reason returns a clause that says why the daemon refuses the message.
func (r *rejection) reason() string {
	return clause(r.finding.sentence())
}

// isPermanent reports whether the client gives up.
func (r *rejection) isPermanent() bool {
	return r.reply != nil && r.reply.IsPermanent()
}

// A disposition is what Postfix does with a message, assuming that no skipped check intervenes. The recorder knows how
// safe that assumption is, and newResult combines the two.
type disposition struct {
	rejection *rejection // nil unless the message is rejected or deferred

	// The remaining fields describe an accepted message.
	discarded    bool
	held         bool
	recipients   []Recipient
	destinations []Destination
}

// newResult builds the Result of a finished trace, except for Address, Service and Assumes.
func newResult(disp disposition, rec *recorder) Result {
	result := Result{
		Destinations: []Destination{},
		Conditions:   rec.conditions,
		Problems:     rec.problems,
		Recipients:   []Recipient{},
		Steps:        rec.steps,
	}
	if rec.aborted() {
		why := rec.abortReason.sentence()
		result.Outcome = Unknown
		result.Result = Unknown
		result.Summary = why
		result.Verdict = "Unknown: " + clause(why) + "."
		markDecisive(result.Steps, why)
		return result
	}

	result.Result = disp.outcome()
	if rec.unreadable {
		result.Result = Unknown
	}
	result.Verdict = disp.verdict()
	result.PlainVerdict = disp.plainVerdict()
	markDecisive(result.Steps, disp.stoppedBy())
	result.Destinations = append(result.Destinations, disp.destinations...)
	if disp.rejection != nil {
		result.Cause = disp.rejection.finding.cause
		result.Reason = disp.rejection.reason()
	}

	result.Outcome = disp.outcome()
	result.Unless = rec.skippedChecks
	result.Summary = disp.summary(rec.skippedChecks)
	result.Reply = disp.replyLine()
	result.Recipients = append(result.Recipients, disp.recipients...)
	if !rec.isCertain(result.Outcome) {
		result.Otherwise = result.Outcome
		result.Outcome = Unknown
	}
	return result
}

func (d disposition) outcome() Outcome {
	switch {
	case d.rejection == nil:
		return Accepted
	case d.rejection.isPermanent():
		return Rejected
	default:
		return Deferred
	}
}

func (d disposition) replyLine() string {
	switch {
	case d.rejection == nil:
		return smtp.RecipientAccepted
	case d.rejection.reply == nil:
		return ""
	default:
		return d.rejection.reply.Line()
	}
}

func (d disposition) verdict() string {
	if d.rejection != nil {
		return d.failureVerdict(d.rejection.reason())
	}
	if _, affected := d.worstFate(); len(affected) > 0 {
		return d.failureVerdict(affected[0].Reason)
	}

	switch len(d.destinations) {
	case 0:
		return "Accepted, then discarded: an access table says DISCARD, or an alias has no members."
	case 1:
		return "Accepted for " + d.destinations[0].Address + " and " + d.destinations[0].Reason + "."
	default:
		return fmt.Sprintf("Accepted and delivered in %d copies, to %s.", len(d.destinations), joinSome(addressesOf(d.destinations), "and"))
	}
}

// failureVerdict returns the verdict of a message that is refused, or of which a copy is not delivered as usual. The reason is a clause.
func (d disposition) failureVerdict(reason string) string {
	switch d.outcome() {
	case Rejected:
		return "Rejected: " + reason + "."
	case Deferred:
		return "Deferred: " + reason + "."
	}

	phrase, affected := d.worstFate()
	if len(d.destinations) > 1 {
		phrase += fmt.Sprintf(" for %d of %d copies", len(affected), len(d.destinations))
	}
	return phrase + ": " + reason + "."
}

// stoppedBy returns the Why of the step on which the verdict rests. It returns "" if every copy is delivered.
func (d disposition) stoppedBy() string {
	if d.rejection != nil {
		return d.rejection.finding.sentence()
	}
	if _, affected := d.worstFate(); len(affected) > 0 {
		return affected[0].stoppedBy
	}
	return ""
}

// worstFate returns the copies of an accepted message that fare worst, and the phrase with which the verdict begins. It returns no
// copies if all are delivered as usual.
func (d disposition) worstFate() (phrase string, affected []Destination) {
	fates := []struct {
		status Status
		cause  Cause // empty for any
		phrase string
	}{
		{StatusBounced, "", "Accepted, then bounces"},
		{StatusDeferred, "", "Accepted, then stays in the queue"},
		{StatusUnknown, "", "Accepted, but not followed to the end"},
		{StatusDelivered, CauseUnlistedRecipient, "Accepted and handed over, but will probably bounce"},
		{StatusDelivered, CauseDiscarded, "Accepted, then discarded"},
	}
	for _, fate := range fates {
		affected = d.destinationsWith(fate.status, fate.cause)
		if len(affected) > 0 {
			return fate.phrase, affected
		}
	}
	return "", nil
}

// destinationsWith returns the destinations that have a status and, unless it is empty, a cause.
func (d disposition) destinationsWith(status Status, cause Cause) []Destination {
	var matching []Destination
	for _, dest := range d.destinations {
		if dest.Status == status && (cause == "" || dest.Cause == cause) {
			matching = append(matching, dest)
		}
	}
	return matching
}

func (d disposition) summary(skippedChecks []string) string {
	var summary string
	switch {
	case d.rejection == nil:
		summary = d.describeAcceptance()
	case d.rejection.reply == nil:
		summary = "The client gets no reply, and has to try again later"
	case d.rejection.isPermanent():
		summary = "Postfix rejects the mail"
	default:
		summary = "Postfix tells the client to try again later"
	}
	if len(skippedChecks) > 0 {
		summary += ", unless " + joinSome(skippedChecks, "or") + " decides otherwise"
	}
	return summary + "."
}

// describeAcceptance returns the main clause of the summary of an accepted message. If the message will not reach every
// recipient, the clause gives the most serious reason.
func (d disposition) describeAcceptance() string {
	bounced := addressesOf(d.destinationsWith(StatusBounced, ""))
	queued := addressesOf(d.destinationsWith(StatusDeferred, ""))

	const accepts = "Postfix accepts the mail"
	switch {
	case d.discarded:
		return accepts + " and discards it"
	case d.held:
		return accepts + " and keeps it in the hold queue"
	case len(bounced) > 0:
		return accepts + " but cannot deliver it to " + joinSome(bounced, "or")
	case len(queued) > 0:
		return accepts + " but keeps it in the queue for " + joinSome(queued, "and")
	default:
		return accepts
	}
}

// addressesOf returns the addresses of destinations, without immediate repetitions.
func addressesOf(destinations []Destination) []string {
	addresses := make([]string, 0, len(destinations))
	for _, dest := range destinations {
		addresses = append(addresses, dest.Address)
	}
	return slices.Compact(addresses)
}

// clause turns a sentence into a clause. It keeps the case of a first word that may be a name or an address.
func clause(sentence string) string {
	sentence = strings.TrimSuffix(sentence, ".")
	first, _, _ := strings.Cut(sentence, " ")
	if slices.Contains([]string{"A", "For", "Mail", "The", "This", "What"}, first) {
		return strings.ToLower(first) + sentence[len(first):]
	}
	return sentence
}

// joinAll joins words in the form "a, b or c".
func joinAll(words []string, conjunction string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}

// joinSome is like joinAll, but shortens a long list to the form "a, b, c or 7 more".
func joinSome(words []string, conjunction string) string {
	if len(words) <= maxNamed {
		return joinAll(words, conjunction)
	}
	named := words[:maxNamed-1]
	return fmt.Sprintf("%s %s %d more", strings.Join(named, ", "), conjunction, len(words)-len(named))
}
