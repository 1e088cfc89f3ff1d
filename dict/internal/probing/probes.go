package probing

import (
	"strings"

	"postraft/dict/internal/copytable"
	"postraft/dict/internal/queryshape"
)

// A Query is what a Prober must know about the lookups of a table.
type Query struct {
	queryshape.Shape

	// Definition is stored in the copy. When it changes, the Prober starts afresh.
	Definition string

	// Domains are the names in the setting "domain", outside of which Postfix asks the server nothing.
	Domains []string

	// HasDomainTables says that the setting also has tables, whose domains cannot be listed.
	HasDomainTables bool
}

// A probeSet collects the keys and templates whose answers describe a query. A form of key that the query cannot tell from an unknown name
// is left out, so a query that compares whole keys costs one lookup for each name.
type probeSet struct {
	query Query
	keys  map[string]bool
}

// planProbes returns the probes for some rows. doubt is not empty if they are known to be too few.
func planProbes(query Query, rows rowSet) (probes map[string]bool, pairs *pairing, doubt string) {
	set := probeSet{query: query, keys: map[string]bool{}}
	set.addLocalPart(copytable.AnyUser)
	set.addDomain(copytable.AnyDomain)
	set.keys["*"] = true    // the wildcard of transport(5)
	set.keys["<>"] = true   // the null sender
	set.keys[`"<>"`] = true // the same in the tables that depend on the sender
	set.addExtensions("", "")
	set.addExtensions("", "@")

	for _, domain := range query.Domains {
		set.addDomain(domain)
	}
	for _, name := range literalNames(query) {
		set.addName(name)
	}
	for _, r := range rows {
		for _, name := range r.names {
			set.addName(name.text)
		}
	}

	pairs = newPairing(query, rows)
	if !pairs.each(func(local, domain string) { set.addWithExtensions(local, "@"+domain) }) {
		doubt = "its query combines more local parts and domains than can be asked"
	}
	return set.keys, pairs, doubt
}

func literalNames(query Query) []string {
	var names []string
	for _, literal := range query.Literals {
		names = append(names, namesIn(literal)...)
	}
	return names
}

// splitAddress splits a name at its last "@". The local part of a bare name is all of it.
func splitAddress(name string) (local, domain string, isAddress bool) {
	key := copytable.Split(name, "")
	return key.User, key.Domain, key.At != ""
}

// addName adds the probes for a name. A bare name may be a local part or a domain.
func (s probeSet) addName(name string) {
	s.keys[name] = true
	local, domain, isAddress := splitAddress(name)
	if !isAddress {
		domain = name
	} else if local != "" {
		s.addWithExtensions(local, "@"+domain)
	}
	if local != "" && s.query.UsesLocalPart {
		s.addLocalPart(local)
	}
	if domain != "" && (isAddress || s.query.UsesDomain) {
		s.addDomain(domain)
	}
}

func (s probeSet) addLocalPart(local string) {
	for _, suffix := range []string{"", "@", "@" + copytable.AnyDomain} {
		s.addWithExtensions(local, suffix)
	}
}

func (s probeSet) addDomain(domain string) {
	if domain != copytable.AnyDomain {
		s.keys[domain] = true
	}
	s.addWithExtensions("", "@"+domain)
	s.addWithExtensions(copytable.AnyUser, "@"+domain)
}

// addWithExtensions adds the key local+suffix, and a template for each delimiter that the query knows.
func (s probeSet) addWithExtensions(local, suffix string) {
	s.keys[local+suffix] = true
	if !strings.ContainsAny(local, s.query.Delimiters) {
		s.addExtensions(local, suffix)
	}
}

func (s probeSet) addExtensions(local, suffix string) {
	for _, delimiter := range s.query.Delimiters {
		s.keys[local+string(delimiter)+copytable.AnyExtension+suffix] = true
	}
}
