package copyfill

// A fallback copy must guess which keys Postfix will look up. Most of those are the site's own addresses and domains. This file collects
// them from the rows of all queries, and from the sources, which are the tables that are listed in full. For example:
//
//	row                                      what it adds
//	mailbox ann@example.com                  the local part "ann" in example.com
//	user bob, joined to domain example.com   the local part "bob" in example.com
//	alias_domain old.example, example.com    each domain as an alias of the other
//
// All of this is guesswork. A mistake only means that a key is not asked, so that its mail is deferred in an outage.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/source/internal/queryshape"
)

// maxRelatedDomains limits the domains that count as related to one row. A customer's ID may join thousands, which are no aliases.
const maxRelatedDomains = 50

// Names are the addresses and domains of a site. Call NewNames to get some.
type Names struct {
	localsOf      map[string][]string // the local parts of the addresses, by domain; it has every domain
	aliasesOf     map[string][]string // the domains that share a row with a domain, or whose rows are joined to its row
	isOwnDomain   map[string]bool     // the domains that are stored on their own, and not only within addresses
	hasCatchAll   map[string]bool     // the domains that seem to take mail for any local part
	withoutDomain []string            // the local parts that no row connects with a domain
}

func emptyNames() *Names {
	return &Names{
		localsOf:    map[string][]string{},
		aliasesOf:   map[string][]string{},
		isOwnDomain: map[string]bool{},
		hasCatchAll: map[string]bool{},
	}
}

// NewNames collects the names in the rows that some queries use, and in the entries of some sources.
func NewNames(queries []Query, tables map[string]*Rows, sources []dict.Content) *Names {
	n := emptyNames()
	reader := newNameReader(queries, tables)
	for table, rows := range tables {
		for row := range rows.all {
			n.addRow(reader.namesOf(table, row), reader.relatedDomains(table, row))
		}
	}
	for _, source := range sources {
		for key, value := range source.All() {
			n.addEntry(string(key), string(value))
		}
	}

	for domain, locals := range n.localsOf {
		n.localsOf[domain] = distinct(locals)
	}
	for domain, aliases := range n.aliasesOf {
		n.aliasesOf[domain] = distinct(aliases)
	}
	n.withoutDomain = distinct(n.withoutDomain)
	return n
}

func (n *Names) domains() []string {
	return slices.Collect(maps.Keys(n.localsOf))
}

// localParts returns lists that together have all local parts.
func (n *Names) localParts() [][]string {
	return append(slices.Collect(maps.Values(n.localsOf)), n.withoutDomain)
}

func distinct(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// addEntry adds the addresses in an entry of a source. A key without "@" could be anything, such as the name of a host.
func (n *Names) addEntry(key, value string) {
	var found rowNames
	if strings.Contains(key, "@") {
		found.add(key, queryshape.Name)
	}
	found.addAddressesIn(value)
	n.addRow(found, nil)
}

// addRow adds the names of one row. related are the domains of the rows that are joined to it. A bare local part belongs to each domain
// of its row and of those rows.
func (n *Names) addRow(row rowNames, related []string) {
	for _, address := range row.addresses {
		n.localsOf[address.Domain] = append(n.localsOf[address.Domain], address.User)
	}
	for _, domain := range row.catchAlls {
		n.hasCatchAll[domain] = true
	}
	domains := slices.Concat(row.domains, related)
	for _, domain := range row.domains {
		n.isOwnDomain[domain] = true
		n.addAliases(domain, domains[:min(len(domains), maxRelatedDomains)])
	}
	for _, domain := range domains {
		n.localsOf[domain] = append(n.localsOf[domain], row.locals...)
	}
	if len(domains) == 0 {
		n.withoutDomain = append(n.withoutDomain, row.locals...)
	}
}

// addAliases records that a domain may be an alias of some others, or their target. The rows do not show which way it is.
func (n *Names) addAliases(domain string, others []string) {
	for _, other := range others {
		if other != domain {
			n.aliasesOf[domain] = append(n.aliasesOf[domain], other)
			n.aliasesOf[other] = append(n.aliasesOf[other], domain)
		}
	}
}
