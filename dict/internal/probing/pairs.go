package probing

import (
	"maps"
	"slices"
	"strings"
)

// This file chooses the pairs of a local part and a domain that are looked up as addresses. A query that uses the two apart finds
// addresses that no row contains. For example, these rows make ann@old.example valid:
//
//	mailbox:        ann@example.com
//	alias_domain:   old.example, example.com
//
// On a small site, every local part is therefore combined with every domain. That would be quadratic on a large one, where a local part
// gets only these domains:
//
//   - those in its own row, and those to whose rows its row is linked by an ID;
//   - if there are none, all domains that are stored on their own;
//   - the aliases of all these. Two domains are aliases if they share a row, or if their rows are linked.
//
// A relation that these rules miss is left to the samples of verify.go.

const (
	// allPairsLimit is the number of combinations up to which all of them are asked.
	allPairsLimit = 5000

	// The pairs are limited to minPairLimit, or to pairsPerRow for each row if that is more.
	minPairLimit = 200_000
	pairsPerRow  = 20
)

// A nameSet is a set of local parts or of domains.
type nameSet map[string]bool

func (s nameSet) sorted() []string {
	return slices.Sorted(maps.Keys(s))
}

// A relation maps a name to a set of names.
type relation map[string]nameSet

func (r relation) add(from, to string) {
	if r[from] == nil {
		r[from] = nameSet{}
	}
	r[from][to] = true
}

// A pairing knows which local parts and domains belong together.
type pairing struct {
	limit int

	locals              nameSet // all local parts
	domains             nameSet // all domains
	hosted              nameSet // the domains that are stored on their own, and not only within addresses
	localsWithoutDomain nameSet // the local parts that no row connects with a domain

	localsOf  relation // by domain
	aliasesOf relation // by domain
}

// rowNames are the names of one row, by their kinds.
type rowNames struct {
	bareLocals     []string // "ann"
	domains        []string // "example.com" or "@example.com"
	addressDomains []string // example.com for "ann@example.com"
	links          []field  // the values of join columns, such as domain_id
}

func newPairing(query Query, rows rowSet) *pairing {
	p := &pairing{
		limit:               max(minPairLimit, pairsPerRow*len(rows)),
		locals:              nameSet{},
		domains:             nameSet{},
		hosted:              nameSet{},
		localsWithoutDomain: nameSet{},
		localsOf:            relation{},
		aliasesOf:           relation{},
	}
	dependsOnDomain := query.UsesDomain || len(query.Domains) > 0
	if !query.UsesLocalPart || !dependsOnDomain {
		return p // The query does not combine the two, so it needs no pairs.
	}

	isDomainColumn := rows.domainColumns()
	var classified []rowNames
	for _, r := range rows {
		names := p.addNames(r.names, func(name field) bool { return isDomainColumn[name.column] })
		names.links = r.links
		classified = append(classified, names)
	}
	domainsByLink := domainsOfLinks(classified)
	for _, names := range classified {
		p.connect(names, domainsByLink)
	}
	p.addConstants(query)
	return p
}

// addNames adds the names of a row to the pairing's sets, and returns them grouped by kind. isDomain decides about a name without "@".
func (p *pairing) addNames(names []field, isDomain func(field) bool) rowNames {
	var grouped rowNames
	for _, name := range names {
		local, domain, isAddress := splitAddress(name.text)
		if !isAddress && isDomain(name) {
			local, domain = "", name.text
		}
		switch {
		case local != "" && domain != "":
			p.localsOf.add(domain, local)
			grouped.addressDomains = append(grouped.addressDomains, domain)
		case local != "":
			grouped.bareLocals = append(grouped.bareLocals, local)
		case domain != "":
			p.hosted[domain] = true
			grouped.domains = append(grouped.domains, domain)
		}
		p.locals[local] = true
		p.domains[domain] = true
	}
	delete(p.locals, "")
	delete(p.domains, "")
	return grouped
}

// domainsOfLinks returns the domains that each link stands for. Only a value that is unique in its column can identify a domain.
func domainsOfLinks(rows []rowNames) relation {
	counts := map[field]int{}
	for _, r := range rows {
		for _, link := range r.links {
			counts[link]++
		}
	}
	domainsByLink := relation{}
	for _, r := range rows {
		for _, domain := range r.domains {
			domainsByLink.add(domain, domain) // Some schemas join by the domain's name instead of an ID.
			for _, link := range r.links {
				if counts[link] == 1 {
					domainsByLink.add(link.text, domain)
				}
			}
		}
	}
	return domainsByLink
}

// connect records the relations that one row shows.
func (p *pairing) connect(names rowNames, domainsByLink relation) {
	related := slices.Clone(names.domains)
	for _, link := range names.links {
		related = slices.AppendSeq(related, maps.Keys(domainsByLink[link.text]))
	}
	for _, domain := range names.domains {
		for _, other := range related {
			p.aliasesOf.add(domain, other)
			p.aliasesOf.add(other, domain)
		}
	}

	// A domain within an address is no alias of the others, but a bare local part of the row may belong to it.
	candidates := slices.Concat(related, names.addressDomains)
	for _, local := range names.bareLocals {
		for _, domain := range candidates {
			p.localsOf.add(domain, local)
		}
		if len(candidates) == 0 {
			p.localsWithoutDomain[local] = true
		}
	}
}

// addConstants records the names in the query and its settings. A domain among them may be an alias of each of the others.
func (p *pairing) addConstants(query Query) {
	var literals []field
	for _, name := range literalNames(query) {
		literals = append(literals, field{text: name})
	}
	names := p.addNames(literals, func(name field) bool { return strings.Contains(name.text, ".") })
	for _, local := range names.bareLocals {
		p.localsWithoutDomain[local] = true
	}
	for _, domain := range query.Domains {
		p.domains[domain] = true
		p.hosted[domain] = true
	}
	for _, domain := range names.domains {
		for _, alias := range slices.Concat(names.domains, query.Domains) {
			p.aliasesOf.add(domain, alias)
		}
	}
}

// each calls visit for the pairs, some of them repeatedly. It returns false if it has left some out, because there are too many.
func (p *pairing) each(visit func(local, domain string)) (isComplete bool) {
	remaining := p.limit
	combine := func(locals, domains nameSet) bool {
		remaining -= len(locals) * len(domains)
		if remaining < 0 {
			return false
		}
		for local := range locals {
			for domain := range domains {
				visit(local, domain)
			}
		}
		return true
	}
	if len(p.locals)*len(p.domains) <= allPairsLimit {
		return combine(p.locals, p.domains)
	}

	for _, domain := range p.domains.sorted() {
		p.aliasesOf.add(domain, domain) // A local part is paired with its own domain too.
		if !combine(p.localsOf[domain], p.aliasesOf[domain]) {
			return false
		}
	}
	return combine(p.localsWithoutDomain, p.hosted)
}
