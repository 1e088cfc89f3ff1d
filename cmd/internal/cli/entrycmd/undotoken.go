package entrycmd

// This file reports "postraft undo postraft.tokens NAME". Tokens are entries of a table, so the undo of "token revoke" makes a secret valid
// again that may have leaked.

import (
	"bytes"
	"encoding/json"

	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// warnOfTokenUndo says what the undo of a change has done to a token.
func (c *undoCommand) warnOfTokenUndo(reverted tables.Event) {
	before := decodeToken(reverted.Key, reverted.New)
	after := decodeToken(reverted.Key, reverted.Old)
	changes := []api.RestoredToken{{Before: before, After: after}}
	if before != nil && after != nil && !bytes.Equal(before.Hash, after.Hash) {
		changes = []api.RestoredToken{{Before: before}, {After: after}} // The undo replaces one secret with another.
	}
	for _, change := range changes {
		c.Warnf("the undo %s", describe.TokenChange(change))
	}
}

// decodeToken returns nil if stored is nil. A damaged token is only named.
func decodeToken(name, stored []byte) *api.Token {
	if stored == nil {
		return nil
	}
	var token api.Token
	if err := json.Unmarshal(stored, &token); err != nil {
		return &api.Token{Name: string(name)}
	}
	token.Name = string(name)
	return &token
}
