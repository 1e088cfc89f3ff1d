package auth

import (
	"encoding/json"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// WithoutDomains returns a value of dict.TokenTable without some of the token's domains. It returns nil if none would be left, because
// a token without domains has all keys.
func WithoutDomains(value []byte, isRemoved func(domain string) bool) ([]byte, error) {
	var stored storedToken
	if err := json.Unmarshal(value, &stored); err != nil {
		return nil, api.Errorf(api.BadData, "table %s: %v", dict.TokenTable, err)
	}
	stored.Domains = slices.DeleteFunc(stored.Domains, isRemoved)
	if len(stored.Domains) == 0 {
		return nil, nil
	}
	return json.Marshal(stored)
}
