package model

// This file interprets transports and the destinations of a trace: whether a copy arrives, waits, is refused on purpose, or fails.

import (
	"strings"

	"postraft/ops/api"
	"postraft/ops/route"
)

// retryTransport keeps mail in the queue, as during the maintenance of a mail store.
const retryTransport = "retry"

// IsPaused reports whether a copy waits because the site has asked for that. It will arrive later.
func IsPaused(dest route.Destination) bool {
	return dest.Cause == "" && strings.HasPrefix(dest.Transport, retryTransport+":")
}

// IsRefused reports whether an entry has asked for the end of a copy: in relocated(5), or with the error or discard transport.
func IsRefused(dest route.Destination) bool {
	if IsPaused(dest) {
		return false
	}
	return dest.Cause == route.CauseDiscarded || dest.Cause == "" && (dest.Status == route.StatusBounced || dest.Status == route.StatusDeferred)
}

// FaultKind returns the kind of problem that a destination shows, or "" if the copy arrives or is refused on purpose.
func (i *Instance) FaultKind(dest route.Destination) api.ProblemKind {
	switch dest.Cause {
	case route.CauseUnknownRecipient:
		return api.UnknownRecipient
	case route.CauseUnlistedRecipient:
		if i.goesToSpecialCommand(dest) {
			return ""
		}
		return api.UnknownRecipient
	case route.CauseAliasLoop:
		return api.AliasLoop
	case route.CauseInvalidAddress:
		return api.InvalidAddress
	case route.CauseUnknownTransport:
		return api.UnknownTransport
	default:
		return ""
	}
}

// goesToSpecialCommand reports whether transport_maps diverts a copy to a command, such as a list manager or an
// autoresponder. The recipient tables say nothing about the addresses that such a command knows.
func (i *Instance) goesToSpecialCommand(dest route.Destination) bool {
	if i.DaemonOf(dest.Transport) != "pipe" {
		return false
	}
	transport, _, _ := strings.Cut(dest.Transport, ":")
	for _, parameter := range []string{"virtual_transport", "relay_transport"} {
		standard, _, _ := strings.Cut(i.Config.Value(parameter), ":")
		if standard == transport {
			return false
		}
	}
	return true
}

// RefusesMail reports whether a value of transport(5) ends the mail.
func (i *Instance) RefusesMail(value string) bool {
	transport, _, _ := strings.Cut(value, ":")
	daemon := i.DaemonOf(value)
	return transport != retryTransport && (daemon == "error" || daemon == "discard")
}

// SendsBySMTP reports whether a value of the form transport:nexthop hands mail to smtp(8).
func (i *Instance) SendsBySMTP(value string) bool {
	return i.DaemonOf(value) == "smtp"
}

// HandsOver reports whether a value of the form transport:nexthop passes mail to another server or to a command.
func (i *Instance) HandsOver(value string) bool {
	daemon := i.DaemonOf(value)
	return daemon == "smtp" || daemon == "lmtp" || daemon == "pipe"
}

// IsSameRoute reports whether two values of the form transport:nexthop send mail to the same server.
func (i *Instance) IsSameRoute(a, b string) bool {
	_, nexthopA, _ := strings.Cut(a, ":")
	_, nexthopB, _ := strings.Cut(b, ":")
	return nexthopA == nexthopB && i.SendsBySMTP(a) == i.SendsBySMTP(b)
}

// DaemonOf returns the daemon behind a value of the form transport:nexthop, or "" if master.cf lacks that transport.
func (i *Instance) DaemonOf(value string) string {
	transport, _, _ := strings.Cut(value, ":")
	service := i.Config.Transport(transport)
	if service == nil {
		return ""
	}
	return service.Command()
}
