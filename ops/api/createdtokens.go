package api

import "slices"

// TokensCreatedBy returns those tokens that the named token has created, itself or through other tokens. Each follows its creator.
//
// They stay valid when their creator is revoked, because a token is rotated by creating its successor.
func TokensCreatedBy(creator string, tokens []Token) []Token {
	var created []Token
	creators := []string{creator}
	for i := 0; i < len(creators); i++ {
		for _, token := range tokens {
			// A name can be used again after a revocation, so two tokens may each name the other as their creator.
			if token.By == creators[i] && !slices.Contains(creators, token.Name) {
				created = append(created, token)
				creators = append(creators, token.Name)
			}
		}
	}
	return created
}
