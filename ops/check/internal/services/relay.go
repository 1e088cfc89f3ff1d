package services

// This file finds open relays. A stranger is a client on the Internet that does not log in. It first tries to send to the outside under
// its own name, and then in each disguise that an access table suggests (disguise.go).

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// distantClients returns pairs of IP addresses, for each half of IPv4 and for IPv6. A site might trust one address of a pair by
// coincidence, but no organization owns both. They are only traced, never contacted.
func distantClients() [][2]string {
	return [][2]string{
		{"23.45.67.89", "98.76.54.32"},
		{"145.23.4.56", "201.54.3.21"},
		{"2406:1234::25", "2a0e:4321::25"},
	}
}

// A relayVerdict says whether the services of an instance relay for strangers.
type relayVerdict struct {
	open        badAnswers
	openToAll   int  // the number of services that need no disguise
	isUncertain bool // a policy service, or a file that cannot be read, decides for some service
	isGuess     bool // see attempt

	// delegated has the services that leave relay control to a policy service. The cause of each answer is the name of the service.
	delegated badAnswers
}

// askRelaying tries to relay through each public service.
func (c *Checker) askRelaying(tables model.Tables, disguises []disguise) relayVerdict {
	var verdict relayVerdict
	c.Batch(func() {
		verdict = relayVerdict{}
		for _, service := range c.publicServices() {
			if c.tryRelaying(&verdict, tables, service, disguise{}) {
				verdict.openToAll++
				continue
			}
			hasWorked := false
			for _, d := range disguises {
				// Combinations come last. If a HELO name suffices, they would blame innocent senders.
				if hasWorked && d.isCombined() {
					break
				}
				if c.tryRelaying(&verdict, tables, service, d) {
					hasWorked = true
				}
			}
		}
	})
	return verdict
}

// tryRelaying reports whether a service relays for strangers in one disguise, and adds the result to the verdict.
func (c *Checker) tryRelaying(verdict *relayVerdict, tables model.Tables, service *conf.Service, d disguise) bool {
	tracer := c.TracerAt(tables)
	for _, pair := range distantClients() {
		first := c.try(tracer, service, d.mailFrom(pair[0]))
		verdict.isGuess = verdict.isGuess || first.isGuess
		if first.Result.Result == route.Unknown {
			verdict.isUncertain = true
		}
		if !c.leavesSite(first, service) || !c.leavesSite(c.try(tracer, service, d.mailFrom(pair[1])), service) {
			continue
		}
		answer := c.describeOpenRelay(service, d, c.blameOpenRelay(first, tables, d))
		// A spammer can pass the other conditions, such as DNS lists and mandatory TLS.
		if i := slices.IndexFunc(first.Conditions, isPolicyService); i >= 0 {
			policy := first.Conditions[i].Check
			if verdict.delegated.has(service.String()) || delegatesRelayControl(first, answer.blamed) {
				verdict.isUncertain = true
				verdict.delegated.add(describeDelegation(service, policy))
				continue
			}
			answer.problem.Message += ", unless " + policy + " refuses it"
		}
		verdict.open.add(answer)
		return true
	}
	return false
}

func isPolicyService(condition route.Condition) bool {
	return strings.HasPrefix(condition.Check, "check_policy_service")
}

// delegatesRelayControl reports whether a site may intend a policy service to decide who relays: the service is in the list for that
// purpose, or the configuration itself lets strangers pass. Any other is taken for greylisting, SPF or a quota, which a spammer passes,
// and so does not excuse an entry that opens the relay.
func delegatesRelayControl(tried attempt, blamed model.Entry) bool {
	return blamed.Table == "" || slices.ContainsFunc(tried.Conditions, func(condition route.Condition) bool {
		return isPolicyService(condition) && condition.Parameter == "smtpd_relay_restrictions"
	})
}

func describeDelegation(service *conf.Service, policy string) badAnswer {
	problem := api.Problem{
		Kind:    api.OpenRelay,
		Message: fmt.Sprintf("the service %s relays mail to the outside for strangers, unless %s refuses it", service, policy),
		Hint:    "if that is not its job, list only your own networks in mynetworks, and permit nobody else before reject_unauth_destination",
	}
	return badAnswer{problem: problem, cause: service.String()}
}

// leavesSite reports whether a message is queued for delivery to the outside. A test system may accept all mail, but keep or discard it.
func (c *Checker) leavesSite(tried attempt, service *conf.Service) bool {
	return slices.ContainsFunc(tried.Destinations, func(dest route.Destination) bool {
		if !strings.Contains(dest.Address, "@"+outsideLabel+".") || dest.Status == route.StatusBounced || dest.Cause == route.CauseHeld {
			return false
		}
		goesToFilter := dest.Transport == service.Server().Value("content_filter")
		return c.SendsBySMTP(dest.Transport) || goesToFilter || dest.Cause == route.CauseUnknownTransport
	})
}

// blameOpenRelay returns the entry that has let a stranger in, or the zero entry if the configuration alone has.
func (c *Checker) blameOpenRelay(tried attempt, tables model.Tables, d disguise) model.Entry {
	return tried.lastHit(tables, func(hit model.Entry) bool {
		uses := c.Uses[hit.Table]
		switch {
		case d.table != "":
			return hit.Table == d.table && model.MayPermit(hit.Value)
		case uses.HasRole(catalog.Access):
			return model.MayPermit(hit.Value)
		default:
			return uses.HasRole(catalog.Networks) || uses.HasParameter(model.RelayDomains)
		}
	})
}

func (c *Checker) describeOpenRelay(service *conf.Service, d disguise, blamed model.Entry) badAnswer {
	problem := api.Problem{
		Kind:    api.OpenRelay,
		Message: fmt.Sprintf("the service %s relays mail to the outside for any client%s", service, d),
		Hint:    "put reject_unauth_destination before the access table, or into smtpd_relay_restrictions",
	}
	switch {
	case c.Uses[blamed.Table].HasRole(catalog.Networks):
		problem.Hint = "remove the entry: mynetworks trusts every client that its table matches, whatever the value"
	case c.Uses[blamed.Table].HasParameter(model.RelayDomains) || d.suffix != "":
		problem.Hint = "let relay_domains match only your own domains"
	case blamed.Table == "" && d == disguise{}:
		problem.Hint = "list only your own networks in mynetworks, and permit nobody else before reject_unauth_destination"
	}
	if blamed.Key == "" {
		return badAnswer{problem: problem, blamed: blamed, cause: problem.Message}
	}
	problem = problem.BlamedOn(findings.Shorten(blamed.Key))
	return badAnswer{problem: problem, blamed: blamed, cause: blamed.Table + " " + blamed.Key}
}

// tablesCanOpenRelay reports whether a stranger could relay if all access tables and tables of networks matched. On most sites
// smtpd_relay_restrictions prevents that. It reads no table outside postraft, because those need milliseconds for each key.
func (c *Checker) tablesCanOpenRelay() bool {
	return slices.ContainsFunc(c.publicServices(), func(service *conf.Service) bool {
		return c.relaysIfPermitted(c.RaftOnlyTracerAt(c.After), service, usesOf(service, catalog.Access, catalog.Networks))
	})
}

// relaysIfPermitted reports whether a service would accept a stranger's mail for the outside if some tables said OK to every key.
func (c *Checker) relaysIfPermitted(tracer route.Tracer, service *conf.Service, permitting []model.Use) bool {
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		if slices.ContainsFunc(permitting, func(u model.Use) bool { return u.Table == query.Table }) {
			return route.Answer{Found: true, Value: "OK"}, nil
		}
		return lookup(query)
	}
	return slices.ContainsFunc(distantClients(), func(pair [2]string) bool {
		return c.try(tracer, service, disguise{}.mailFrom(pair[0])).isAccepted()
	})
}
