package duplicate

// The agent takes over an edit of Postfix's file by itself, and a hosting panel often owns that file. The agent has rights that the panel
// lacks: it can read the passwords of other databases, and may have an account of its own. So an edit must give its author nothing that
// Postfix would not. These edits would:
//
//	domain = /etc/postfix/other.cf.postraft   the agent would look up the words of that private file, on the panel's server
//	option_file = /etc/postraft/my.cnf        it would log in with a password that the panel has never seen
//	hosts = panel.example.com                 it would send the password of its own account there
//	hosts = unix:/run/postgresql              the server would admit it as the agent's user, without a password
//	dump_query = DELETE FROM alias            the agent would take that for the operator's query, which may write
//
// The agent refuses such an edit, unless only root can change the file. The operator can still put the setting into the agent's duplicate.

import (
	"fmt"
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

// checkRights returns an error if an edit could give its author a right of the agent.
func (p Pair) checkRights(e edit) error {
	if len(e.names) == 0 || tablecf.IsTrustedFile(p.Original.Map) {
		return nil
	}
	for _, name := range e.names {
		if why := e.whyUnsafe(name); why != "" {
			err := fmt.Errorf("other users than root can change %s, and its new %s %s; if that is intended, put the same setting into %s",
				p.Original.Map, name, why, p.Path)
			return dberr.WithKind(dberr.ErrUnsafeEdit, err)
		}
	}
	return nil
}

// whyUnsafe says how one setting of an edit would use the agent's rights, or returns "".
func (e edit) whyUnsafe(name string) string {
	traits := e.driver.Traits()
	merged := e.merged()
	value := merged.Get(name)
	loginSettings := slices.Concat([]string{traits.Account, traits.Password}, traits.Address, traits.Files)
	isLoginSetting := slices.Contains(loginSettings, name)

	switch {
	case name == traits.Password && value != "":
		return "" // A new password is the usual edit, and its author knows it already.
	case slices.Contains(traits.Dump, name):
		return "is a setting that only the operator may write"
	case slices.Contains(traits.Files, name) && value != "":
		return "selects a file, which the agent would read with its own rights"
	case name == "domain" && addsFileOrTable(e.inUse.Get(name), value):
		return "names a file or a table, which the agent would read with its own rights"
	case isLoginSetting && e.driver.UsesAmbientCredentials(merged):
		return "would let the agent log in as its own user, or with its own files"
	case e.hasOwnLogin(loginSettings):
		return "would apply to the login that the operator has chosen for the agent"
	}
	return ""
}

// addsFileOrTable reports whether the setting "domain" names a file or a table that it did not name before.
func addsFileOrTable(before, after string) bool {
	var known []string
	for _, pattern := range maincf.ParseMatchList(before) {
		known = append(known, pattern.Text)
	}
	return slices.ContainsFunc(maincf.ParseMatchList(after), func(pattern maincf.ListPattern) bool {
		return (pattern.IsFile() || pattern.IsTable()) && !slices.Contains(known, pattern.Text)
	})
}

// hasOwnLogin reports whether the agent logs in otherwise than Postfix does, even after an edit.
func (e edit) hasOwnLogin(loginSettings []string) bool {
	merged := e.merged()
	logsInAsProcess := merged.Get(e.driver.Traits().Account) == "" && e.driver.UsesAmbientCredentials(merged)
	return logsInAsProcess || slices.ContainsFunc(loginSettings, func(name string) bool {
		return merged.Get(name) != e.original.Get(name)
	})
}
