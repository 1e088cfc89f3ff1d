package conf

// This file judges a table by its users: the parameters and restrictions that name it, such as virtual_alias_maps or
// check_sender_access. The agent and the commands must agree on these judgments, so both make them here.

import (
	"slices"
	"strings"
)

// HoldsPasswords reports whether the values of a table are passwords or private keys. If the table has no known user, as before main.cf
// names it, a name such as sasl_passwd decides.
func HoldsPasswords(table string, users []string) bool {
	if len(users) > 0 {
		return slices.ContainsFunc(users, ReadsPasswords)
	}
	name := strings.ToLower(table)
	return strings.Contains(name, "passw") || strings.Contains(name, "sasl")
}

// ReadsPasswords reports whether a user of a table takes its values as passwords or private keys.
func ReadsPasswords(user string) bool {
	return IsSecret(user) || user == "tls_server_sni_maps"
}

// ServesOnlySenders reports whether a table only decides who sends as whom, so that no incoming mail depends on it. That is false for
// canonical_maps, the generic maps and the BCC maps, whose values receive mail.
func ServesOnlySenders(users []string) bool {
	for _, user := range users {
		switch user {
		case "smtpd_sender_login_maps", "local_login_sender_maps", "sender_canonical_maps":
		default:
			return false
		}
	}
	return len(users) > 0
}
