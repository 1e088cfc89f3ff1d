package site

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/role"
)

// Roles tells what the relays use each table for. It reflects their configurations and the tables at the time of its creation.
type Roles struct {
	// RestrictionClasses are the names from smtpd_restriction_classes, which are valid actions in an access table.
	RestrictionClasses []string

	view  *View
	state *fsm.State
}

// Roles returns the roles of the tables in a state.
func (v *View) Roles(state *fsm.State) *Roles {
	roles := &Roles{view: v, state: state}
	for _, group := range v.Groups {
		roles.RestrictionClasses = append(roles.RestrictionClasses, dict.Words(group.Members[0].Config.Value("smtpd_restriction_classes"))...)
	}
	slices.Sort(roles.RestrictionClasses)
	roles.RestrictionClasses = slices.Compact(roles.RestrictionClasses)
	return roles
}

// Of returns the main use of a table with fixed keys. Unless IsConfigured, it is a guess from the table's entries.
func (r *Roles) Of(name string) catalog.Entry {
	table, exists := r.state.Table(name)
	switch {
	case exists && dict.IsPattern(table.Type):
		return catalog.Entry{}
	case r.IsConfigured(name):
		return role.FromUses(r.view.Uses(name))
	case exists:
		return role.Guess(table)
	default:
		return catalog.Entry{}
	}
}

// IsConfigured reports whether a relay refers to a table.
func (r *Roles) IsConfigured(name string) bool {
	return len(r.view.Uses(name)) > 0
}
