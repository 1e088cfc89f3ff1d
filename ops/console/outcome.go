package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/console/wording"
	"postraft/ops/route"
)

// An outcome is the result of a trace, as a page shows it.
type outcome struct {
	route.Result

	// Tone is the CSS class of the verdict. An accepted message is only "good" if it reaches all of its recipients.
	Tone string

	// MainSteps are those that a help desk needs. Like the verdict, they name no parameter of Postfix.
	MainSteps []route.Step
}

const (
	faultySetting   = "the configuration of the relay has a fault"
	decidingSetting = "a setting of the relay decides so"
)

func newOutcome(result route.Result) *outcome {
	isDelivered := func(to route.Destination) bool { return to.Status == route.StatusDelivered && to.Cause == "" }
	// For an accepted message, this status only means that the caller may not see the rest of the way.
	isWithheld := func(to route.Destination) bool { return to.Status == route.StatusUnknown }
	hasFailure := slices.ContainsFunc(result.Destinations, func(to route.Destination) bool { return !isDelivered(to) && !isWithheld(to) })

	shown := &outcome{Result: result, Tone: "good"}
	shown.omitParameters()
	shown.omitTransports()
	switch {
	case result.Result == route.Rejected:
		shown.Tone = "bad"
	case result.Result != route.Accepted || len(result.Destinations) == 0 || hasFailure:
		shown.Tone = "warn"
	case slices.ContainsFunc(result.Destinations, isWithheld):
		shown.omitFurtherWay()
	}
	return shown
}

// markInternal rewords the refusal of an external sender for a list that is meant only for the site's own users.
func (o *outcome) markInternal() {
	o.Tone = "good"
	o.Verdict = "Accepted from internal senders only."
	o.Remarks = slices.Insert(o.Remarks, 0, "External senders cannot write to this list.")
	o.Reply = ""
}

// omitParameters sets MainSteps, and rewords what is about the configuration. The details of the page still have the original Steps.
func (o *outcome) omitParameters() {
	o.Verdict = cmp.Or(o.PlainVerdict, o.Verdict)
	reason := decidingSetting
	if isFaultOfConfig(o.Cause) {
		reason = faultySetting
	}
	for i, to := range o.Destinations {
		if isFaultOfConfig(to.Cause) {
			reason = faultySetting
			o.Destinations[i].Reason = reason
		}
	}

	for _, step := range o.Steps {
		step.Why = cmp.Or(step.PlainWhy, step.Why)
		switch {
		case step.Decisive && (step.NamesParameter || reason == faultySetting):
			step.Why = wording.Sentence(reason)
			o.Verdict = wording.Sentence(string(o.Result.Result) + ": " + reason)
			if o.Result.Result == route.Accepted {
				o.Verdict = wording.Sentence("accepted, but not delivered as usual: " + reason)
			}
		case step.NamesParameter || step.Detail && !step.Decisive:
			continue
		}
		o.MainSteps = append(o.MainSteps, step)
	}
}

// omitTransports says how mail arrives without the name of a protocol or a server. The details of the page still have those.
func (o *outcome) omitTransports() {
	for i, to := range o.Destinations {
		if to.Cause == route.CauseUnlistedRecipient {
			o.Destinations[i].Reason = to.Address + " has no known mailbox"
		}
		transport, _, _ := strings.Cut(to.Transport, ":")
		if to.Status != route.StatusDelivered || transport == "" || transport == "local" {
			continue // The reason says in plain words what local(8) does.
		}
		arrival := arrivalBy(transport)
		if len(o.Destinations) == 1 && to.Cause == "" && o.Result.Result == route.Accepted {
			o.Verdict = "Accepted for " + to.Address + ", and " + arrival + "."
		}
		for j, step := range o.MainSteps {
			if step.Found && step.Value == to.Transport {
				o.MainSteps[j].Why = "An entry for " + step.Key + " chooses the server that gets this mail."
			} else if step.HandsOver == (route.Recipient{Address: to.Address, Transport: to.Transport}) {
				o.MainSteps[j].Why = "Mail for " + to.Address + " is " + arrival + "."
			}
		}
	}
	// One entry can choose the server for several recipients, which now reads the same for each.
	o.MainSteps = slices.CompactFunc(o.MainSteps, func(a, b route.Step) bool { return a.Why == b.Why && !b.Decisive })
}

// arrivalBy says what a transport in master.cf does with a message. Only its customary name can tell whether it stores mail.
func arrivalBy(transport string) string {
	for _, name := range []string{"lmtp", "virtual", "dovecot", "cyrus", "maildrop"} {
		if strings.Contains(transport, name) {
			return "delivered to their mailbox"
		}
	}
	return "passed on to their mail server"
}

func isFaultOfConfig(cause route.Cause) bool {
	return slices.Contains([]route.Cause{route.CauseMissingTable, route.CauseUnapprovedTable, route.CauseUnusableTable,
		route.CauseInvalidConfig}, cause)
}

// omitFurtherWay words the trace of a caller who may see the recipients of a message, but not how it gets to them. That is normal
// for a delegate, and no reason for a warning.
func (o *outcome) omitFurtherWay() {
	o.Verdict = fmt.Sprintf("Accepted for %s.", wording.Count(len(o.Destinations), "recipient", "recipients"))
	o.Remarks = append(o.Remarks, "The further way is up to your mail administrator, and is not shown.")
	o.MainSteps = slices.DeleteFunc(o.MainSteps, func(step route.Step) bool { return step.Unknown })
	for i := range o.Destinations {
		o.Destinations[i].Status = route.StatusDelivered
	}
}
