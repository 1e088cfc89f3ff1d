package mta

// This file finds out where an instance can send mail. A route is a value of the form transport:nexthop, and Postfix takes it from a
// parameter, from a table of transports, or from the action FILTER:
//
//	main.cf         relay_transport = relay:[inside.example.com]
//	transport(5)    example.org   virtual:
//	access(5)       192.0.2.1     FILTER smtp:[scanner.example.com]:10024
//
// A relay host counts as a route without a transport, such as :[smtp.example.com]:587.

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// Routes are the routes that an instance has.
type Routes struct {
	// IsComplete is false if a table of transports or relay hosts could not be listed. A table of actions rarely has a FILTER, so it
	// does not count.
	IsComplete bool

	all map[string]bool
}

// A Listing is the content of a table, in the form of a raft table.
type Listing struct {
	Type    string // dict.TypeHash, or the type of a pattern table
	Entries iter.Seq2[[]byte, []byte]
}

// FindRoutes returns the routes of an instance. It calls list once for each table that may have some, which returns false if the table
// cannot be listed.
func FindRoutes(config *conf.Config, list func(use catalog.Use) (Listing, bool)) Routes {
	routes := Routes{IsComplete: true, all: map[string]bool{}}
	type reading struct {
		table   string
		grammar catalog.Grammar
	}
	isRead := map[reading]bool{}
	for _, service := range config.Services() {
		routes.addParameters(service)
		for _, use := range service.Tables() {
			next := reading{table: use.Table, grammar: catalog.Of(use).Values}
			if !isRead[next] && (NamesRoutes(use) || mayFilter(next.grammar)) {
				isRead[next] = true
				routes.addTable(use, list)
			}
		}
	}
	return routes
}

// NamesRoutes reports whether each value of a table is a route.
func NamesRoutes(use catalog.Use) bool {
	grammar := catalog.Of(use).Values
	return grammar == catalog.TransportNextHop || grammar == catalog.TransportOrDunno || grammar == catalog.NextHopOrDunno
}

func mayFilter(grammar catalog.Grammar) bool {
	return grammar == catalog.AccessAction || grammar == catalog.ContentAction
}

// addParameters adds the routes in the parameters, as one service sees them.
func (r *Routes) addParameters(service *conf.Service) {
	for _, name := range []string{"default_transport", "relay_transport", "mailbox_transport", "fallback_transport",
		"best_mx_transport", "content_filter"} {
		r.all[service.Value(name)] = true
	}
	// The defaults of these two name local(8) and virtual(8), also on a relay that has no domain for them.
	for name, domains := range map[string]string{"local_transport": "mydestination", "virtual_transport": "virtual_mailbox_domains"} {
		if service.Value(domains) != "" {
			r.all[service.Value(name)] = true
		}
	}
	for _, name := range []string{"relayhost", "smtp_fallback_relay"} {
		r.all[":"+service.Value(name)] = true
	}
}

func (r *Routes) addTable(use catalog.Use, list func(use catalog.Use) (Listing, bool)) {
	values, isListed := inlineValues(use.Table)
	if !isListed {
		listing, isListed := list(use)
		if !isListed {
			r.IsComplete = r.IsComplete && !NamesRoutes(use)
			return
		}
		values = listing.values()
	}

	grammar := catalog.Of(use).Values
	for value := range values {
		switch {
		case mayFilter(grammar):
			if action, route := dict.NextWord(value); strings.EqualFold(action, "FILTER") {
				r.all[strings.TrimSpace(route)] = true
			}
		case grammar == catalog.NextHopOrDunno:
			r.all[":"+value] = true
		default:
			r.all[value] = true
		}
	}
}

// inlineValues returns the values of a table that has them in its name. isInline is false for any other table.
func inlineValues(table string) (values iter.Seq[string], isInline bool) {
	typ, name, _ := strings.Cut(dict.TrimProxy(table), ":")
	var found []string
	switch {
	case typ == "static":
		found = append(found, dict.Unbrace(name))
	case typ == "randmap":
		for _, value := range dict.Words(dict.Unbrace(name)) {
			found = append(found, dict.Unbrace(value))
		}
	case dict.IsPattern(typ) && strings.HasPrefix(name, "{"):
		var text []byte
		for _, rule := range dict.Words(dict.Unbrace(name)) {
			text = append(text, dict.Unbrace(rule)+"\n"...)
		}
		return Listing{Type: typ, Entries: pattern.Entries(text)}.values(), true
	case typ == "inline":
		for _, pair := range dict.Words(dict.Unbrace(name)) {
			_, value, _ := strings.Cut(dict.Unbrace(pair), "=")
			found = append(found, strings.TrimSpace(value))
		}
	default:
		return nil, false
	}
	return slices.Values(found), true
}

// values yields the values of the entries, or the results of the rules.
func (l Listing) values() iter.Seq[string] {
	return func(yield func(string) bool) {
		if dict.IsPattern(l.Type) {
			for rule := range pattern.RuleTexts(l.Type, pattern.Text(l.Entries)) {
				if !yield(rule.Result) {
					return
				}
			}
			return
		}
		for _, value := range l.Entries {
			if !yield(string(value)) {
				return
			}
		}
	}
}

// All returns the routes, sorted.
func (r Routes) All() []string {
	return slices.Sorted(maps.Keys(r.all))
}

// Reach reports whether a route names a service of master.cf.
func (r Routes) Reach(service *conf.Service) bool {
	for route := range r.all {
		transport, _, _ := strings.Cut(route, ":")
		if transport+"/"+conf.TypeUnix == service.String() {
			return true
		}
	}
	return false
}

// NextHops returns the hosts to which the routes lead, in lower case and sorted. They keep their brackets and ports.
func (r Routes) NextHops() []string {
	hops := map[string]bool{}
	for route := range r.all {
		_, list, _ := strings.Cut(route, ":")
		for _, hop := range dict.Words(strings.ToLower(list)) {
			hops[hop] = true
		}
	}
	return slices.Sorted(maps.Keys(hops))
}
