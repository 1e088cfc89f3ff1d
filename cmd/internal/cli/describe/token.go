package describe

import (
	"fmt"
	"strings"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// TokenRights returns all rights of a token, as in "may write; tables: virtual; domains: all; expires: -".
func TokenRights(token api.Token) string {
	return fmt.Sprintf("may %s; tables: %s; domains: %s; expires: %s",
		TokenAccess(token), TokenScope(token.Tables), TokenScope(token.Domains), screen.TimeOrDash(token.Expires))
}

// TokenAccess returns what a token may do, as in "write,admin".
func TokenAccess(token api.Token) string {
	access := "read"
	if token.Write {
		access = "write"
	}
	if token.Manage {
		access += ",manage"
	}
	if token.Admin {
		access += ",admin"
	}
	return access
}

// TokenScope lists the tables or domains of a token. A token that names none has all.
func TokenScope(names []string) string {
	if len(names) == 0 {
		return "all"
	}
	return strings.Join(names, " ")
}

// TokenChange says what a restore or an undo does to a token. The result starts with a verb, as in "revives token anna ...".
func TokenChange(token api.RestoredToken) string {
	switch {
	case token.Before == nil:
		return fmt.Sprintf("revives token %s with its old secret, even if it was revoked (%s)", token.After.Name, TokenRights(*token.After))
	case token.After == nil:
		return fmt.Sprintf("revokes the present token %s, so its secret stops working", token.Before.Name)
	default:
		return fmt.Sprintf("changes the rights of token %s from (%s) to (%s)",
			token.After.Name, TokenRights(*token.Before), TokenRights(*token.After))
	}
}
