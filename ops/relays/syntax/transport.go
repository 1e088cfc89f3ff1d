package syntax

// This file has the values that say where mail is delivered. In "smtp:[mx.example]:25", the transport "smtp" is a service of
// master.cf, and the rest is its next hop. What a next hop may be depends on the daemon that the service runs.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
	"postraft/ops/route"
)

// transportPrefix matches the usual form of a transport's name, which may be empty, and its colon.
var transportPrefix = regexp.MustCompile(`^([A-Za-z][\w-]*)?:`)

// TransportIn returns the transport:nexthop to which a value sends mail.
func TransportIn(grammar catalog.Grammar, value string) (transport string, hasOne bool) {
	switch grammar {
	case catalog.TransportNextHop:
		return value, true
	case catalog.TransportOrDunno:
		return value, !strings.EqualFold(value, "DUNNO")
	case catalog.NextHopOrDunno:
		return ":" + value, !strings.EqualFold(value, "DUNNO")
	case catalog.AccessAction, catalog.ContentAction:
		keyword, argument := SplitAction(value)
		return argument, strings.EqualFold(keyword, "FILTER")
	default:
		return "", false
	}
}

// DaemonOf returns the daemon that gets the next hop of a transport:nexthop, or "" if that is not known.
func (v Validator) DaemonOf(value string) string {
	transport, nexthop, _ := strings.Cut(value, ":")
	switch {
	case transport == "" && (strings.HasPrefix(nexthop, "unix:") || strings.HasPrefix(nexthop, "inet:")):
		return ""
	case transport == "":
		return "smtp"
	case v.Daemon != nil:
		return v.Daemon(transport)
	case transport == "relay":
		return "smtp"
	case transport == "retry":
		return "error"
	case slices.Contains([]string{"smtp", "lmtp", "error", "discard"}, transport):
		return transport
	default:
		return ""
	}
}

// checkTransport checks a value of the form transport:nexthop.
func (v Validator) checkTransport(value string) []Fault {
	if v.isSubstituted(value) {
		return nil
	}
	_, nexthop, _ := strings.Cut(value, ":")
	daemon := v.DaemonOf(value)
	if daemon == "smtp" || daemon == "lmtp" {
		if faults := v.checkNextHop(daemon, nexthop); faults != nil {
			return faults
		}
	}

	// An unknown daemon probably takes hosts or a socket, as lmtp(8) does, or else an address.
	hasOddNextHop := daemon == "" && route.CheckNextHop("lmtp", nexthop) != nil && !role.IsAddress(nexthop)
	if hasOddNextHop || !transportPrefix.MatchString(value) {
		return []Fault{{Why: "is not a transport", Hint: "enter its name, a colon and the next hop, as in smtp:[mail.example.com]:25"}}
	}
	return nil
}

// checkNextHop checks a next hop for the daemon smtp(8) or lmtp(8).
func (v Validator) checkNextHop(daemon, nexthop string) []Fault {
	err := route.CheckNextHop(daemon, nexthop)
	if err == nil || v.isSubstituted(nexthop) {
		return nil
	}
	why := fmt.Sprintf("has the next hop %.120q, which stops %s(8) and delays other mail too, because %v", nexthop, daemon, err)
	return []Fault{{Kind: api.InvalidNextHop, Why: why, Hint: "write host, [host] or [host]:port", Cause: nexthop}}
}
