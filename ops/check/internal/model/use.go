package model

import (
	"slices"

	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// The parameters that the checks treat specially.
const (
	VirtualAliasMaps    = "virtual_alias_maps"
	MyDestination       = "mydestination"
	VirtualAliasDomains = "virtual_alias_domains"
	RelayDomains        = "relay_domains"
	AlwaysBCC           = "always_bcc"
)

// A Use is one place in which a daemon opens a raft table.
type Use struct {
	conf.TableUse
	Role    catalog.Role
	Keys    catalog.KeyForm
	Values  catalog.Grammar
	Service *conf.Service
}

// NewUse returns the use that a service makes of a table.
func NewUse(table conf.TableUse, service *conf.Service) Use {
	entry := catalog.Of(table)
	return Use{TableUse: table, Role: entry.Role, Keys: entry.Keys, Values: entry.Values, Service: service}
}

// IsChecked reports whether enough is known about a use to judge the entries of its table.
func (u Use) IsChecked() bool {
	return u.Role != catalog.Other || u.Values == catalog.OneAddress || u.Values == catalog.LoginList
}

// Uses has all uses of one table.
type Uses []Use

// HasRole reports whether one of the uses has one of some roles.
func (uses Uses) HasRole(wanted ...catalog.Role) bool {
	for i := range uses {
		if slices.Contains(wanted, uses[i].Role) {
			return true
		}
	}
	return false
}

// IsRecipientAccess reports whether one of the uses is that of an access table for recipients.
func (uses Uses) IsRecipientAccess() bool {
	return slices.ContainsFunc(uses, func(u Use) bool { return u.Restriction == "check_recipient_access" })
}

// HasParameter reports whether one of the uses is that of a parameter.
func (uses Uses) HasParameter(parameter string) bool {
	return slices.ContainsFunc(uses, func(u Use) bool { return u.Parameter == parameter })
}

// TakesAddresses reports whether a table lists aliases or recipients, as most large tables do.
func (uses Uses) TakesAddresses() bool {
	return uses.HasRole(catalog.Aliases, catalog.Recipients)
}

// IsOnlyCanonical reports whether a table rewrites addresses without being a table of aliases too.
func (uses Uses) IsOnlyCanonical() bool {
	return uses.HasRole(catalog.Canonical) && !uses.HasRole(catalog.Aliases)
}

// ActsOnRecipients reports whether a table can redirect or refuse the mail for a recipient.
func (uses Uses) ActsOnRecipients() bool {
	return uses.HasRole(catalog.Aliases, catalog.Canonical, catalog.Relocated, catalog.Transport) || uses.IsRecipientAccess()
}
