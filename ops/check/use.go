package check

import (
	"slices"

	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route/conf"
)

// The parameters that this package treats specially.
const (
	virtualAliasMaps    = "virtual_alias_maps"
	myDestination       = "mydestination"
	virtualAliasDomains = "virtual_alias_domains"
	relayDomains        = "relay_domains"
	alwaysBCC           = "always_bcc"
)

// domainClasses are the parameters that list the domains of an address class, in the order in which Postfix tries them.
var domainClasses = catalog.Parameters(func(entry catalog.Entry) bool { return entry.Role == catalog.Domains })

// A use is one place in which a daemon opens a raft table.
type use struct {
	conf.TableUse
	role    catalog.Role
	keys    catalog.KeyForm
	values  catalog.Grammar
	service *conf.Service
}

func newUse(table conf.TableUse, service *conf.Service) use {
	entry := catalog.Of(table)
	return use{TableUse: table, role: entry.Role, keys: entry.Keys, values: entry.Values, service: service}
}

// isChecked reports whether enough is known about a use to judge the entries of its table.
func (u use) isChecked() bool {
	return u.role != catalog.Other || u.values == catalog.OneAddress || u.values == catalog.LoginList
}

// hasRole reports whether one of the uses has one of some roles.
func hasRole(uses []use, wanted ...catalog.Role) bool {
	for i := range uses {
		if slices.Contains(wanted, uses[i].role) {
			return true
		}
	}
	return false
}

// hasRestriction reports whether one of the uses is that of an access table in one of some restrictions.
func hasRestriction(uses []use, names ...string) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return slices.Contains(names, u.Restriction) })
}

// hasParameter reports whether one of the uses is that of a parameter.
func hasParameter(uses []use, parameter string) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return u.Parameter == parameter })
}
