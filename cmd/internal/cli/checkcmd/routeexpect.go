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

// An expectation reports whether a trace has the result that --expect asks for.
type expectation func(trace route.Result) bool

// parseExpectation parses the value of --expect, in upper or lower case.
func parseExpectation(value string) (expectation, error) {
	if strings.Contains(value, "@") {
		return func(trace route.Result) bool { return isDeliveredTo(trace, value) }, nil
	}
	switch strings.ToLower(value) {
	case "accepted":
		return isAccepted, nil
	case "rejected":
		return isRejected, nil
	case "deferred":
		return isDeferred, nil
	case "unknown":
		return isUnknown, nil
	case "delivered":
		return isDeliveredToAll, nil
	case "bounced", "bounces":
		return isBounced, nil
	case "discarded":
		return isDiscarded, nil
	default:
		return nil, api.Errorf(api.Usage, "--expect is %q, but must be %s", value, expectableResults)
	}
}

func isAccepted(trace route.Result) bool {
	return trace.Result == route.Accepted
}

func isRejected(trace route.Result) bool {
	return trace.Result == route.Rejected
}

// isDeferred reports whether the client has to try again later, or a copy stays in the queue.
func isDeferred(trace route.Result) bool {
	return trace.Result == route.Deferred || hasCopyWithStatus(trace, route.StatusDeferred)
}

// isUnknown reports whether the trace is inconclusive. Unlike Result, Outcome is also unknown if a check that was not evaluated,
// such as a policy service, could decide otherwise.
func isUnknown(trace route.Result) bool {
	return trace.Result == route.Unknown || trace.Outcome == route.Unknown || hasCopyWithStatus(trace, route.StatusUnknown)
}

// isBounced reports whether a copy bounces, either here or, because its recipient does not exist, on the next server.
func isBounced(trace route.Result) bool {
	return hasCopyWithStatus(trace, route.StatusBounced) || hasCopyWithCause(trace, route.CauseUnlistedRecipient)
}

// isDiscarded reports whether the whole message or one of its copies is dropped silently.
func isDiscarded(trace route.Result) bool {
	hasNoCopies := isAccepted(trace) && len(trace.Destinations) == 0
	return hasNoCopies || hasCopyWithCause(trace, route.CauseDiscarded)
}

func isDeliveredToAll(trace route.Result) bool {
	isLost := func(dest route.Destination) bool { return !arrives(dest) }
	return isAccepted(trace) && len(trace.Destinations) > 0 && !slices.ContainsFunc(trace.Destinations, isLost)
}

func isDeliveredTo(trace route.Result, address string) bool {
	return isAccepted(trace) && slices.ContainsFunc(trace.Destinations, func(dest route.Destination) bool {
		return strings.EqualFold(dest.Address, address) && arrives(dest)
	})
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
