package effects

// This file traces the mail for one address through a version of the tables, and compares two such traces.
//
// Aliases can turn a message into several copies. Each copy either arrives, which means that Postfix hands it to a working transport, or
// fails. Delivery has become worse if mail that used to arrive is now refused, fails, or no longer reaches the same mailbox.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// A delivery is what becomes of the mail for an address in one version of the tables.
type delivery struct {
	class      string            // the address class of its domain; empty if the domain is not hosted
	refusal    string            // why the SMTP server refuses the address; empty if it accepts it
	transports map[string]string // the transport of each copy that arrives, by its address in lower case
	failures   int               // the number of copies that fail
	reason     string            // why the first of those fails
	undecided  string            // why the mail could not be traced; empty if it could

	// usesDefaultRoute is true if a transport(5) entry for all domains, such as "* smtp:[gateway]", sends the mail to another server.
	usesDefaultRoute bool
}

// traceDelivery traces the mail for an address. If there are senders, it also tries whether the SMTP server accepts it from any of them.
func (c *Checker) traceDelivery(address string, tables model.Tables, senders []route.Mail) delivery {
	result := delivery{transports: map[string]string{}}

	// A trace does not say which entry chose the transport, so its lookups are observed.
	tracer := c.OperatorTracerAt(tables)
	unobserved := tracer
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := unobserved.Lookup(query)
		if answer.Found && c.isDefaultRoute(unobserved, query, answer.Value) {
			result.usesDefaultRoute = true
		}
		return answer, err
	}

	domain := mailaddr.Domain(address)
	class, isKnown := tracer.Classify(domain)
	if !isKnown {
		result.undecided = "the address class of " + domain + " is not known"
	}
	result.class = class.Class
	for _, dest := range tracer.Destinations(address) {
		switch {
		case dest.Status == route.StatusUnknown:
			result.undecided = dest.Reason
		case c.arrives(dest):
			result.transports[strings.ToLower(dest.Address)] = dest.Transport
		default:
			result.failures++
			result.reason = cmp.Or(result.reason, dest.Reason)
		}
	}
	result.refusal = refusalOfAll(tracer, address, senders)

	if c.Site.IsRestricted() {
		// A reason can quote an entry that the caller may not see.
		result.reason = "an operator can see why"
	}
	return result
}

// isDefaultRoute reports whether the result of a lookup is an SMTP route that transport_maps has for every domain.
func (c *Checker) isDefaultRoute(tracer route.Tracer, query route.Query, value string) bool {
	if !strings.Contains(c.Config.Value("transport_maps"), query.Table) || !c.SendsBySMTP(value) {
		return false
	}
	// A rule such as /./ acts like the key "*". It shows by giving the same result for an address in an unrelated domain.
	unrelated, _ := tracer.Lookup(route.Query{Table: query.Table, Key: model.SampleAddress("*")})
	matchesAnyDomain := unrelated.Found && unrelated.Value == value
	return query.Key == "*" || matchesAnyDomain
}

// arrives reports whether a copy is delivered, now or once the site has resumed its transport.
func (c *Checker) arrives(dest route.Destination) bool {
	if model.IsPaused(dest) {
		return true
	}
	return dest.Status == route.StatusDelivered && c.FaultKind(dest) == "" && !model.IsRefused(dest)
}

// refusalOfAll returns why the SMTP server refuses a recipient, if it does so for every sender. Otherwise it returns "".
func refusalOfAll(tracer route.Tracer, recipient string, senders []route.Mail) string {
	refusal := ""
	for _, mail := range senders {
		mail.To = recipient
		traced, err := tracer.TraceTables(mail)
		if err != nil {
			return ""
		}
		isDiscarded := len(traced.Destinations) > 0 && traced.Destinations[0].Cause == route.CauseDiscarded
		isRefused := traced.Result == route.Rejected || traced.Result == route.Deferred || isDiscarded
		if !isRefused {
			return ""
		}
		refusal = cmp.Or(traced.Reply, "it is discarded")
	}
	return refusal
}

// harmBetween reports whether the delivery to an address has become worse, and how.
func (c *Checker) harmBetween(before, after delivery, address string) (found harm, isHarmed bool) {
	hadMail := before.class != "" && before.refusal == "" && len(before.transports) > 0
	if !hadMail {
		return harm{}, false
	}
	switch {
	case after.class == "":
		return harm{kind: api.MailLost, description: "is rejected, as its domain is no longer hosted"}, true
	case after.refusal != "":
		return harm{kind: api.MailLost, description: "is refused from every sender (" + findings.Shorten(after.refusal) + ")"}, true
	case after.failures > before.failures:
		return harm{kind: api.MailLost, description: "does not arrive (" + after.reason + ")"}, true
	default:
		return c.diversionBetween(before, after, address)
	}
}

// diversionBetween reports whether mail that reached the mailbox of an address now goes to other addresses, or to the default route.
func (c *Checker) diversionBetween(before, after delivery, address string) (found harm, isDiverted bool) {
	oldTransport, hadMailbox := before.transports[address]
	if !hadMailbox {
		return harm{}, false
	}
	newTransport, hasMailbox := after.transports[address]
	if !hasMailbox {
		others := slices.Sorted(maps.Keys(after.transports))
		examples := others[:min(len(others), findings.MaxExamples)]
		return harm{kind: api.MailDiverted, description: "goes to " + findings.List(examples) + " instead of its own mailbox"}, true
	}
	fellToDefaultRoute := after.usesDefaultRoute && !before.usesDefaultRoute
	if fellToDefaultRoute && !c.IsSameRoute(newTransport, oldTransport) {
		description := "goes to " + findings.Shorten(newTransport) + " instead of " + findings.Shorten(oldTransport)
		return harm{kind: api.MailDiverted, description: description}, true
	}
	return harm{}, false
}
