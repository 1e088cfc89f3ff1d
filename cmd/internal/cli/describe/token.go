package describe

// This file describes the rights of a token.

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
