package route

import "strings"

// An Outcome is the SMTP server's decision about a message.
type Outcome string

// The possible outcomes of a trace.
const (
	Accepted Outcome = "accepted" // a 2xx reply; the message may still bounce later
	Rejected Outcome = "rejected" // a 5xx reply
	Deferred Outcome = "deferred" // a 4xx reply, or an SMTP server that does not start
	Unknown  Outcome = "unknown"  // the decision depends on something that the trace could not evaluate
)

// A Result describes what Postfix would do with one message.
type Result struct {
	// Address is Mail.To, unchanged.
	Address string `json:"address"`

	Outcome Outcome `json:"outcome"`

	// Summary states the outcome in one or two sentences.
	Summary string `json:"summary"`

	// Assumes is a sentence that names the service and the client that the trace assumed.
	Assumes string `json:"assumes"`

	// Unless names the checks that were not evaluated.
	Unless []string `json:"unless,omitempty"`

	// Otherwise is set if the checks in Unless make the outcome Unknown. Otherwise, Reply and Recipients then describe
	// what happens if none of those checks makes a decision.
	Otherwise Outcome `json:"otherwise,omitempty"`

	// Reply is the SMTP reply that rejects the message or, for an accepted message, the reply to RCPT TO.
	Reply string `json:"reply,omitempty"`

	// Recipients lists the final recipients of an accepted message. It is never nil.
	Recipients []Recipient `json:"recipients"`

	// Steps lists the lookups and decisions in the order of their first occurrence. It is never nil.
	Steps []Step `json:"steps"`
}

// A Recipient is an address that the queue manager hands to a transport.
type Recipient struct {
	Address   string `json:"address"`
	Transport string `json:"transport"` // transport:nexthop; empty if the caller may not see it
}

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
}

// A disposition is what Postfix does with a message, assuming that no skipped check intervenes. The recorder knows how
// safe that assumption is, and newResult combines the two.
type disposition struct {
	serverDown bool   // smtpd(8) refuses to start with this configuration
	rejection  *reply // nil unless the message is rejected or deferred

	// The remaining fields describe an accepted message.
	discarded  bool
	held       bool
	deliveries []delivery
}

// newResult builds the Result of a finished trace, except for Address and Assumes.
func newResult(disp disposition, rec *recorder) Result {
	result := Result{
		Recipients: []Recipient{},
		Steps:      rec.steps,
	}
	if rec.aborted() {
		result.Outcome = Unknown
		result.Summary = rec.abortReason
		return result
	}

	result.Outcome = disp.outcome()
	result.Unless = rec.skippedChecks
	if disp.serverDown {
		result.Summary = "The SMTP server does not start, so the client has to try again later."
		return result
	}

	result.Summary = summarize(disp, rec.skippedChecks)
	result.Reply = disp.replyLine()
	for _, d := range disp.deliveries {
		result.Recipients = append(result.Recipients, d.Recipient)
	}
	if !rec.isCertain(result.Outcome) {
		result.Otherwise = result.Outcome
		result.Outcome = Unknown
	}
	return result
}

// outcome returns Accepted, Rejected or Deferred.
func (d disposition) outcome() Outcome {
	switch {
	case d.serverDown:
		return Deferred
	case d.rejection == nil:
		return Accepted
	case d.rejection.isPermanent():
		return Rejected
	default:
		return Deferred
	}
}

// replyLine returns the text for Result.Reply.
func (d disposition) replyLine() string {
	if d.rejection == nil {
		return recipientAcceptedLine
	}
	return d.rejection.line()
}

// summarize returns the sentence for Result.Summary.
func summarize(disp disposition, skippedChecks []string) string {
	var summary string
	switch disp.outcome() {
	case Accepted:
		summary = describeAcceptance(disp)
	case Rejected:
		summary = "Postfix rejects the mail"
	default:
		summary = "Postfix tells the client to try again later"
	}
	if len(skippedChecks) > 0 {
		summary += ", unless " + joinWithOr(skippedChecks) + " decides otherwise"
	}
	return summary + "."
}

// describeAcceptance returns the main clause of the summary of an accepted message. If the message will not reach every
// recipient, the clause gives the most serious reason.
func describeAcceptance(disp disposition) string {
	var bounced, queued []string
	for _, d := range disp.deliveries {
		if d.bounces() {
			bounced = append(bounced, d.Address)
		}
		if d.staysQueued {
			queued = append(queued, d.Address)
		}
	}

	const accepts = "Postfix accepts the mail"
	switch {
	case disp.discarded:
		return accepts + " and discards it"
	case disp.held:
		return accepts + " and keeps it in the hold queue"
	case len(bounced) > 0:
		return accepts + " but cannot deliver it to " + joinWithOr(bounced)
	case len(queued) > 0:
		return accepts + " but keeps it in the queue for " + strings.Join(queued, ", ")
	default:
		return accepts
	}
}

// joinWithOr joins words in the form "a, b or c".
func joinWithOr(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}
