package describe

import (
	"fmt"

	"postraft/ops/api"
)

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
