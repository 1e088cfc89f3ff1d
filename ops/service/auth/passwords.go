package auth

// A token without a list of tables reads all of them, which suits a help desk or a monitor. But a table such as that of
// smtp_sasl_password_maps was readable only by root before it was migrated. So a token sees a table of passwords only if it names it:
//
//	postraft token create desk --write                          sees virtual, but not sasl_passwd
//	postraft token create rotation --write --table sasl_passwd  sees sasl_passwd
//
// Invariant: a token cannot obtain that right by itself, so it cannot name such a table in a token that it creates or edits.

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// A UsesFunc returns where the Postfix configurations of the relays use a table. It is called for each key that a search finds, so it
// must be cheap after its first call.
type UsesFunc func(table string) []catalog.Use

// HidesPasswordsOf reports whether a table holds passwords, and is hidden from the caller because its token names no tables.
func (r Rights) HidesPasswordsOf(table string) bool {
	if !r.hasTokenForAllTables() {
		return false
	}
	if r.holdsPasswords(table) {
		return true
	}
	// The history of a renamed table stays readable under its previous name.
	machine := r.node.FSM()
	newName := machine.History().RenamedTo(machine.State(), table)
	return newName != "" && r.holdsPasswords(newName)
}

// IsRestricted reports whether traces and checks must hide some of the entries that they look up.
//
// They never look up a password, so a hidden table of passwords matters only if Postfix also uses it for something else.
func (r Rights) IsRestricted() bool {
	if !r.hasTokenForAllTables() {
		return r.Caller.IsRestricted()
	}
	if r.HasDomains() {
		return true
	}
	for table := range r.node.FSM().State().Each() {
		users := catalog.Users(r.usesOf(table))
		if conf.HoldsPasswords(table, users) && slices.ContainsFunc(users, isOrdinaryUser) {
			return true
		}
	}
	return false
}

// isOrdinaryUser reports whether Postfix looks up something other than passwords through a parameter or a restriction.
func isOrdinaryUser(user string) bool {
	return catalog.Lists(user) && !conf.ReadsPasswords(user)
}

// requireGrantable returns an error if another token names a table of passwords that the caller cannot see.
func (r Rights) requireGrantable(other api.Token) error {
	for _, table := range other.Tables {
		if r.HidesPasswordsOf(table) {
			return Denied("table %s holds passwords, and the token %s cannot grant access to it", table, r.Name()).
				Advise("create or edit that token on a relay")
		}
	}
	return nil
}

func (r Rights) hasTokenForAllTables() bool {
	token, hasToken := r.Token()
	return hasToken && len(token.Tables) == 0
}

func (r Rights) holdsPasswords(table string) bool {
	return conf.HoldsPasswords(table, catalog.Users(r.usesOf(table)))
}
