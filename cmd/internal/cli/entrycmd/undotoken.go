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
	for _, change := range tokenChangesOfUndo(reverted) {
		c.Warnf("the undo %s", describe.TokenChange(change))
	}
}

// tokenChangesOfUndo returns two changes if the undo replaces one secret with another, and otherwise one.
func tokenChangesOfUndo(reverted tables.Event) []api.RestoredToken {
	before := decodeToken(reverted.Key, reverted.New)
	after := decodeToken(reverted.Key, reverted.Old)
	if before != nil && after != nil && !bytes.Equal(before.Hash, after.Hash) {
		return []api.RestoredToken{{Before: before}, {After: after}}
	}
	return []api.RestoredToken{{Before: before, After: after}}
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
