package auth

// The name of a token does not identify it, because a revoked token can be created again under the same name. This file derives an ID
// from the hash of the secret instead.

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
)

// A TokenID tells a token from all others, also from an earlier one of the same name. It stays when the rights are edited, and is no
// secret.
type TokenID string

// TokenID returns the ID of the caller's token, or "" if it has none.
func (c Caller) TokenID() TokenID {
	return idOfHash(c.hash)
}

// IDOfToken returns the ID of a value of dict.TokenTable, or "" if that is damaged.
func IDOfToken(value []byte) TokenID {
	var stored storedToken
	if json.Unmarshal(value, &stored) != nil {
		return ""
	}
	return idOfHash(stored.Hash)
}

func idOfHash(hash []byte) TokenID {
	if len(hash) < sha256.Size {
		return ""
	}
	const idBytes = 8
	id := sha256.Sum256(hash[:sha256.Size])
	return TokenID(hex.EncodeToString(id[:idBytes]))
}
