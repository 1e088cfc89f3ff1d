package services

// An attempt is one simulated SMTP session: a client offers a message to a service of master.cf, and package route predicts the reply.
// Nothing is sent. This file also records the table entries that matched on the way, so that a test can blame the one that let a stranger
// relay, or that refused a bounce.

import (
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// outsideDomain stands for the domains that the site has never heard of.
const (
	outsideLabel   = "any-outside-domain"
	outsideDomain  = outsideLabel + ".example"
	outsideAddress = model.AnyLocalPart + "@" + outsideDomain
)

// An attempt is a traced SMTP session. The zero value means that no session took place, so it is neither accepted nor refused.
type attempt struct {
	route.Result

	// hits has the successful lookups in checked tables, in order. Key is what was looked up, so for a pattern table it is not the rule.
	hits []model.Entry

	// isGuess is true if a table could not be read, and was assumed to lack the key. That is nearly certain for an invented address, so
	// a site with SQL tables can be judged too.
	isGuess bool
}

func (a attempt) isAccepted() bool {
	return a.Result.Result == route.Accepted
}

// isRefusedByRule reports whether a restriction or an access table certainly refuses the message.
func (a attempt) isRefusedByRule() bool {
	return (a.Outcome == route.Rejected || a.Outcome == route.Deferred) && a.Cause == "" && !a.isGuess
}

// try traces a message that arrives at a service. It assumes that all daemons start, because an audit reports the others anyway.
func (c *Checker) try(tracer route.Tracer, service *conf.Service, mail route.Mail) attempt {
	var tried attempt
	mail.Service = service.String()
	listener := c.Config.Listener(conf.Client{Addr: clientAddress(mail), Service: mail.Service})
	if listener.Service != service || listener.Problem != nil || c.Ctx.Err() != nil {
		return attempt{} // The client cannot reach this service, or the check has been cancelled.
	}

	// Whether a service is broken does not depend on who asks, so the trace sees all entries and follows all addresses.
	tracer.Hidden = nil
	tracer.Foreign = nil

	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		if err != nil {
			tried.isGuess = true
			return route.Answer{}, nil
		}
		if table := c.RaftTable(query.Table); answer.Found && table != "" {
			tried.hits = append(tried.hits, model.Entry{Table: table, Key: query.Key, Value: answer.Value})
		}
		return answer, nil
	}
	result, err := tracer.TraceTables(mail)
	if err != nil {
		return attempt{} // The mail was derived from a key that no client could send.
	}
	tried.Result = result
	return tried
}

// clientAddress returns the IP address of a client in the form NAME[IP].
func clientAddress(mail route.Mail) netip.Addr {
	_, text, _ := strings.Cut(mail.Client, "[")
	addr, _ := netip.ParseAddr(strings.TrimSuffix(text, "]"))
	return addr
}

// lastHit returns the entry or the rule behind the last hit that satisfies a condition, or the zero entry.
func (a attempt) lastHit(tables model.Tables, condition func(hit model.Entry) bool) model.Entry {
	for _, hit := range slices.Backward(a.hits) {
		if !condition(hit) {
			continue
		}
		table := tables(hit.Table)
		if !dict.IsPattern(table.Type) {
			return hit
		}
		line := model.MatchingLine(table, hit.Key)
		for rule := range model.EntriesOf(hit.Table, table) {
			if rule.Line == line {
				return rule
			}
		}
		return model.Entry{Table: hit.Table}
	}
	return model.Entry{}
}

// publicServices returns those SMTPServices to which a stranger can connect.
func (c *Checker) publicServices() []*conf.Service {
	return slices.DeleteFunc(c.SMTPServices(), func(service *conf.Service) bool { return !service.IsPublic() })
}

// usesOf returns the tables that the SMTP server of a service opens in some roles, whether or not they are raft tables.
func usesOf(service *conf.Service, roles ...catalog.Role) []model.Use {
	var uses []model.Use
	for _, table := range service.Server().Tables() {
		if u := model.NewUse(table, service.Server()); slices.Contains(roles, u.Role) {
			uses = append(uses, u)
		}
	}
	return uses
}
