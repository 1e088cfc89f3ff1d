package checkcmd

// With --expect, "postraft route" is a test for scripts. The flag accepts each word in which the command states a result.
//
// A message has two kinds of results. The SMTP server accepts, rejects or defers it as a whole. After that, each copy, one for
// each final recipient, has a result of its own. So a message for a list can be both "accepted" and "bounced".

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/route"
)

// expectableResults lists the values of --expect for the help and for errors.
const expectableResults = "accepted, rejected, deferred, unknown, delivered, bounced, discarded, or an address that gets the message"

// checkExpectation returns an error unless a value of --expect is an address, or one of the words that hasResult knows.
func checkExpectation(expected string) error {
	words := []string{"accepted", "rejected", "deferred", "unknown", "delivered", "bounced", "bounces", "discarded"}
	if strings.Contains(expected, "@") || slices.Contains(words, strings.ToLower(expected)) {
		return nil
	}
	return api.Errorf(api.Usage, "--expect is %q, but must be %s", expected, expectableResults)
}

// hasResult reports whether a trace has the result that a value of --expect names, in upper or lower case.
func hasResult(trace route.Result, expected string) bool {
	isAccepted := trace.Result == route.Accepted
	if strings.Contains(expected, "@") {
		getsMessage := func(dest route.Destination) bool { return strings.EqualFold(dest.Address, expected) && arrives(dest) }
		return isAccepted && slices.ContainsFunc(trace.Destinations, getsMessage)
	}
	switch strings.ToLower(expected) {
	case "accepted":
		return isAccepted
	case "rejected":
		return trace.Result == route.Rejected
	case "deferred":
		// The client has to try again later, or a copy stays in the queue.
		return trace.Result == route.Deferred || hasCopyWithStatus(trace, route.StatusDeferred)
	case "unknown":
		// Unlike Result, Outcome is also unknown if a check that was not evaluated, such as a policy service, could decide otherwise.
		return trace.Result == route.Unknown || trace.Outcome == route.Unknown || hasCopyWithStatus(trace, route.StatusUnknown)
	case "delivered":
		isLost := func(dest route.Destination) bool { return !arrives(dest) }
		return isAccepted && len(trace.Destinations) > 0 && !slices.ContainsFunc(trace.Destinations, isLost)
	case "bounced", "bounces":
		// A copy for a recipient who does not exist bounces on the next server.
		return hasCopyWithStatus(trace, route.StatusBounced) || hasCopyWithCause(trace, route.CauseUnlistedRecipient)
	case "discarded":
		hasNoCopies := isAccepted && len(trace.Destinations) == 0
		return hasNoCopies || hasCopyWithCause(trace, route.CauseDiscarded)
	default:
		return false
	}
}

// arrives reports whether a copy reaches its recipient. Postfix also counts a discarded copy as delivered, but that has a Cause.
func arrives(dest route.Destination) bool {
	return dest.Status == route.StatusDelivered && dest.Cause == ""
}

func hasCopyWithStatus(trace route.Result, status route.Status) bool {
	return slices.ContainsFunc(trace.Destinations, func(dest route.Destination) bool { return dest.Status == status })
}

func hasCopyWithCause(trace route.Result, cause route.Cause) bool {
	return slices.ContainsFunc(trace.Destinations, func(dest route.Destination) bool { return dest.Cause == cause })
}
