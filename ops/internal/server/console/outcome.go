package console

import (
	"fmt"
	"slices"

	"postraft/ops/internal/server/console/wording"
	"postraft/ops/route"
)

// An outcome is the result of a trace, as a page shows it.
type outcome struct {
	route.Result

	// Tone is the CSS class of the verdict. An accepted message is only "good" if it reaches all of its recipients.
	Tone string
}

func newOutcome(result route.Result) *outcome {
	isDelivered := func(to route.Destination) bool { return to.Status == route.StatusDelivered && to.Cause == "" }
	// For an accepted message, this status only means that the caller may not see the rest of the way.
	isWithheld := func(to route.Destination) bool { return to.Status == route.StatusUnknown }
	hasFailure := slices.ContainsFunc(result.Destinations, func(to route.Destination) bool { return !isDelivered(to) && !isWithheld(to) })

	shown := &outcome{Result: result, Tone: "good"}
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

// omitFurtherWay words the trace of a caller who may see the recipients of a message, but not how it gets to them. That is normal
// for a delegate, and no reason for a warning.
func (o *outcome) omitFurtherWay() {
	o.Verdict = fmt.Sprintf("Accepted for %s.", wording.Count(len(o.Destinations), "recipient", "recipients"))
	o.Remarks = append(o.Remarks, "The further way is up to your mail administrator, and is not shown.")
	o.Steps = slices.DeleteFunc(o.Steps, func(step route.Step) bool { return step.Unknown && !step.Detail })
	for i := range o.Destinations {
		o.Destinations[i].Status = route.StatusDelivered
	}
}
