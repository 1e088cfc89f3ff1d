package auth

// A token without a list of tables reads all of them, which suits a help desk or a monitor. But a table such as that of
// smtp_sasl_password_maps was readable only by root before it was migrated. So a token sees a table of passwords only if it names it:
//
//	postraft token create desk --write                          sees virtual, but not sasl_passwd
//	postraft token create rotation --write --table sasl_passwd  sees sasl_passwd
//
// Invariant: a token cannot grant more than it has. So desk cannot create or edit a token that names sasl_passwd.

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// A UsesFunc returns where the Postfix configurations of the relays use a table, or have used it for passwords. It is called for each
// key that a search finds, so it must be cheap after its first call.
type UsesFunc func(table string) []catalog.Use

// HidesPasswordsOf reports whether a table holds passwords, and is hidden from the caller because its token names no tables.
func (r Rights) HidesPasswordsOf(table string) bool {
	if !r.HasTokenForAllTables() {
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

// IsRestricted reports whether the caller may see only some of the entries that a trace or a check looks up.
func (r Rights) IsRestricted() bool {
	if !r.HasTokenForAllTables() {
		return r.Caller.IsRestricted()
	}
	mixedTable, _ := r.MixedPasswordTable()
	return r.HasDomains() || mixedTable != ""
}

// MixedPasswordTable returns a table of passwords that Postfix uses for something else too, and those other parameters, such as
// transport_maps. Both are empty if there is none. Traces and checks never look up a password, so only a table like that can show them a
// hidden entry.
func (r Rights) MixedPasswordTable() (table string, otherParameters []string) {
	for name := range r.node.FSM().State().Each() {
		parameters := r.parametersUsing(name)
		if conf.HoldsPasswords(name, parameters) && slices.ContainsFunc(parameters, readsOtherData) {
			return name, slices.DeleteFunc(parameters, func(parameter string) bool { return !readsOtherData(parameter) })
		}
	}
	return "", nil
}

// readsOtherData reports whether a Postfix parameter is known to look up something other than passwords.
func readsOtherData(parameter string) bool {
	isKnown := catalog.Lists(parameter)
	return isKnown && !conf.ReadsPasswords(parameter)
}

// requireVisiblePasswordTables returns an error if another token names a table of passwords that the caller cannot see.
func (r Rights) requireVisiblePasswordTables(other api.Token) error {
	for _, table := range other.Tables {
		if r.HidesPasswordsOf(table) {
			return Denied("table %s holds passwords, and the token %s cannot grant access to it", table, r.Name()).
				Advise("create or edit that token on a relay")
		}
	}
	return nil
}

// HasTokenForAllTables reports whether the caller has a token that names no tables. Passwords are hidden from such a caller.
func (r Rights) HasTokenForAllTables() bool {
	token, hasToken := r.Token()
	return hasToken && len(token.Tables) == 0
}

func (r Rights) holdsPasswords(table string) bool {
	return conf.HoldsPasswords(table, r.parametersUsing(table))
}

// parametersUsing returns the Postfix parameters that use a table. A restriction such as check_sender_access counts as one.
func (r Rights) parametersUsing(table string) []string {
	return catalog.Users(r.usesOf(table))
}
