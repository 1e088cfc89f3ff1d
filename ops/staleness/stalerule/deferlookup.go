package stalerule

// The defer lookup (package stale) must know which domains a Postfix instance accepts, and which raft tables they come from. This file
// derives both from the address classes. For example:
//
//	relay_domains = example.org, proxy:raft:partners, pipemap:{proxy:raft:customers, static:ok}
//
//	Lists          one list with those three patterns
//	RaftPatterns   partners and customers

import (
	"cmp"
	"slices"

	"postraft/dict/stale"
)

// describeDomains derives Rule.Domains and DomainLists from the address classes.
func (plan *Plan) describeDomains() {
	plan.Rule.Domains = domainsOf(plan.Classes)
	var tables []string
	for _, pattern := range plan.Rule.Domains.RaftPatterns {
		tables = append(tables, pattern.RaftTable)
	}
	plan.DomainLists = union(tables, nil)
}

// domainsOf returns the domains of some address classes.
func domainsOf(classes []Class) *stale.Domains {
	domains := &stale.Domains{}
	for _, class := range classes {
		list := domainListOf(class)
		domains.Lists = append(domains.Lists, list)
		domains.RaftPatterns = append(domains.RaftPatterns, raftPatternsOf(list, class.RaftTables)...)
	}
	return domains
}

// domainListOf returns a pattern for each element of a parameter such as relay_domains. An SQL or LDAP table is represented by the raft
// table that holds its fallback copy.
func domainListOf(class Class) stale.DomainList {
	var list stale.DomainList
	for _, element := range class.Lists {
		pattern := element.DomainPattern
		fallbackTable := element.Copy
		pattern.RaftTable = cmp.Or(pattern.RaftTable, fallbackTable)
		list = append(list, pattern)
	}
	return list
}

// raftPatternsOf returns the patterns of a list that are raft tables. It adds one for each of raftTables that the list contains only
// indirectly, such as customers in the example, because that table can miss a domain too.
func raftPatternsOf(list stale.DomainList, raftTables []string) []stale.DomainPattern {
	var patterns []stale.DomainPattern
	for _, pattern := range list {
		if pattern.RaftTable != "" {
			patterns = append(patterns, pattern)
		}
	}
	for _, table := range raftTables {
		isInList := slices.ContainsFunc(list, func(pattern stale.DomainPattern) bool { return pattern.RaftTable == table })
		if !isInList {
			patterns = append(patterns, stale.DomainPattern{RaftTable: table})
		}
	}
	return patterns
}
