package stalerule

import (
	"cmp"
	"slices"

	"postraft/dict/stale"
)

// This file describes the domains of an instance for the defer lookup (package stale), from the address classes of its plan.

// domainsOf returns the domains of some address classes. A fallback copy takes the place of its SQL or LDAP table.
func domainsOf(classes []Class) *stale.Domains {
	domains := &stale.Domains{}
	for _, class := range classes {
		var list stale.DomainList
		for _, source := range class.Lists {
			pattern := source.DomainPattern
			pattern.RaftTable = cmp.Or(pattern.RaftTable, source.Copy)
			list = append(list, pattern)
			if pattern.RaftTable != "" {
				domains.Served = append(domains.Served, pattern)
			}
		}
		// A table inside a pipemap is no element of the list, but can lack a domain too.
		for _, table := range class.RaftTables {
			isElement := slices.ContainsFunc(list, func(pattern stale.DomainPattern) bool { return pattern.RaftTable == table })
			if !isElement {
				domains.Served = append(domains.Served, stale.DomainPattern{RaftTable: table})
			}
		}
		domains.Lists = append(domains.Lists, list)
	}
	return domains
}
