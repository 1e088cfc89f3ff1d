package effects

// This file traces the mail for one address, and says how it has got worse between two versions of the tables.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// A fate is what becomes of the mail for an address in one version of the tables.
type fate struct {
	class    string            // of its domain; empty if that is not hosted
	refusal  string            // why the SMTP server does not take it; empty if it does
	arrives  map[string]string // the transports of the copies that arrive, by address in lower case
	failures int               // copies that do not
	reason   string            // for the first of those
	unknown  string            // why the mail could not be followed; empty if it could

	// leavesByDefault is true if a transport entry for all domains hands the mail to another SMTP server.
	leavesByDefault bool
}

// fateOf traces the mail for an address. With senders, it also asks whether the SMTP server takes it from any of them.
func (c *Checker) fateOf(address string, tables model.Tables, senders []route.Mail) fate {
	result := fate{arrives: map[string]string{}}
	tracer := c.OperatorTracerAt(tables)
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		if answer.Found && strings.Contains(c.Config.Value("transport_maps"), query.Table) && c.SendsBySMTP(answer.Value) {
			foreign, _ := lookup(route.Query{Table: query.Table, Key: model.SampleAddress("*")})
			result.leavesByDefault = result.leavesByDefault || query.Key == "*" || foreign.Found && foreign.Value == answer.Value
		}
		return answer, err
	}

	_, domain := model.SplitAddress(address)
	class, isKnown := tracer.Classify(domain)
	if !isKnown {
		result.unknown = "the address class of " + domain + " is not known"
	}
	result.class = class.Class
	for _, dest := range tracer.Destinations(address) {
		switch {
		case dest.Status == route.StatusUnknown:
			result.unknown = dest.Reason
		case model.IsPaused(dest), dest.Status == route.StatusDelivered && c.FaultKind(dest) == "" && !model.IsRefused(dest):
			result.arrives[strings.ToLower(dest.Address)] = dest.Transport
		default:
			result.failures++
			result.reason = cmp.Or(result.reason, dest.Reason)
		}
	}

	for _, mail := range senders {
		mail.To = address
		traced, err := tracer.TraceTables(mail)
		isDiscarded := len(traced.Destinations) > 0 && traced.Destinations[0].Cause == route.CauseDiscarded
		if err != nil || traced.Result != route.Rejected && traced.Result != route.Deferred && !isDiscarded {
			result.refusal = ""
			break
		}
		result.refusal = cmp.Or(traced.Reply, "it is discarded")
	}
	if c.Site.IsRestricted() {
		// A reason can quote an entry that the caller may not see.
		result.reason = "an operator can see why"
	}
	return result
}

// harmBetween compares the fate of an address before and after a change. The kind of the result is empty unless it has got worse.
func (c *Checker) harmBetween(before, after fate, address string) harm {
	ownBefore, hadMailbox := before.arrives[address]
	own, hasMailbox := after.arrives[address]
	switch {
	case before.class == "" || before.refusal != "" || len(before.arrives) == 0:
		return harm{}
	case after.class == "":
		return harm{kind: api.MailLost, what: "is rejected, as its domain is no longer hosted"}
	case after.refusal != "":
		return harm{kind: api.MailLost, what: "is refused from every sender (" + findings.Shorten(after.refusal) + ")"}
	case after.failures > before.failures:
		return harm{kind: api.MailLost, what: "does not arrive (" + after.reason + ")"}
	case hadMailbox && !hasMailbox:
		others := slices.Sorted(maps.Keys(after.arrives))
		examples := others[:min(len(others), findings.MaxExamples)]
		return harm{kind: api.MailDiverted, what: "goes to " + findings.List(examples) + " instead of its own mailbox"}
	case hadMailbox && !c.IsSameRoute(own, ownBefore) && after.leavesByDefault && !before.leavesByDefault:
		return harm{kind: api.MailDiverted, what: "goes to " + findings.Shorten(own) + " instead of " + findings.Shorten(ownBefore)}
	default:
		return harm{}
	}
}
