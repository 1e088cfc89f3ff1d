package probing

import (
	"maps"
	"slices"
	"strings"
)

// A query that uses the local part of a key apart from its domain finds addresses that no row contains, such as those in an alias domain.
// On a small site, every local part is therefore combined with every domain. That would be quadratic on a large one, where a local part gets
// only these domains:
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

	locals  nameSet
	domains nameSet
	hosted  nameSet // the domains that are stored on their own, and not only within addresses
	free    nameSet // the local parts that no row connects with a domain

	localsOf  relation // by domain
	aliasesOf relation // by domain
}

// rowNames are the names of one row, by their kinds.
type rowNames struct {
	bareLocals     []string
	domains        []string
	addressDomains []string
	links          []field
}

func newPairing(query Query, rows rowSet) *pairing {
	p := &pairing{
		limit:     max(minPairLimit, pairsPerRow*len(rows)),
		locals:    nameSet{},
		domains:   nameSet{},
		hosted:    nameSet{},
		free:      nameSet{},
		localsOf:  relation{},
		aliasesOf: relation{},
	}
	if !query.UsesLocalPart || !query.UsesDomain && len(query.Domains) == 0 {
		return p
	}

	isDomainColumn := rows.domainColumns()
	var classified []rowNames
	for _, r := range rows {
		names := p.classify(r.names, func(name field) bool { return isDomainColumn[name.column] })
		names.links = r.links
		classified = append(classified, names)
	}
	owners := linkOwners(classified)
	for _, names := range classified {
		p.connect(names, owners)
	}
	p.addConstants(query)
	return p
}

// classify records the names of a row, and sorts them by their kinds. isDomain decides about a bare name.
func (p *pairing) classify(names []field, isDomain func(field) bool) rowNames {
	var sorted rowNames
	for _, name := range names {
		local, domain, isAddress := splitAddress(name.text)
		if !isAddress && isDomain(name) {
			local, domain = "", name.text
		}
		switch {
		case local != "" && domain != "":
			p.localsOf.add(domain, local)
			sorted.addressDomains = append(sorted.addressDomains, domain)
		case local != "":
			sorted.bareLocals = append(sorted.bareLocals, local)
		case domain != "":
			p.hosted[domain] = true
			sorted.domains = append(sorted.domains, domain)
		}
		p.locals[local] = true
		p.domains[domain] = true
	}
	delete(p.locals, "")
	delete(p.domains, "")
	return sorted
}

// linkOwners returns the domains that each link stands for. Only a value that is unique in its column can identify a domain.
func linkOwners(rows []rowNames) relation {
	counts := map[field]int{}
	for _, r := range rows {
		for _, link := range r.links {
			counts[link]++
		}
	}
	owners := relation{}
	for _, r := range rows {
		for _, domain := range r.domains {
			owners.add(domain, domain)
			for _, link := range r.links {
				if counts[link] == 1 {
					owners.add(link.text, domain)
				}
			}
		}
	}
	return owners
}

// connect records the relations that one row shows.
func (p *pairing) connect(names rowNames, owners relation) {
	related := slices.Clone(names.domains)
	for _, link := range names.links {
		related = slices.AppendSeq(related, maps.Keys(owners[link.text]))
	}
	for _, domain := range names.domains {
		for _, other := range related {
			p.aliasesOf.add(domain, other)
			p.aliasesOf.add(other, domain)
		}
	}

	related = append(related, names.addressDomains...)
	for _, local := range names.bareLocals {
		for _, domain := range related {
			p.localsOf.add(domain, local)
		}
		if len(related) == 0 {
			p.free[local] = true
		}
	}
}

// addConstants records the names in the query and its settings. A domain among them may be an alias of each of the others.
func (p *pairing) addConstants(query Query) {
	var literals []field
	for _, name := range literalNames(query) {
		literals = append(literals, field{text: name})
	}
	names := p.classify(literals, func(name field) bool { return strings.Contains(name.text, ".") })
	for _, local := range names.bareLocals {
		p.free[local] = true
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
		p.aliasesOf.add(domain, domain)
		if !combine(p.localsOf[domain], p.aliasesOf[domain]) {
			return false
		}
	}
	return combine(p.free, p.hosted)
}
