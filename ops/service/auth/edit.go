package auth

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// EditToken returns a value of dict.TokenTable with other rights and the same secret. The caller must be allowed to issue the result.
func (r Rights) EditToken(value []byte, change api.TokenChange) ([]byte, error) {
	var stored storedToken
	if err := json.Unmarshal(value, &stored); err != nil || len(stored.Hash) < sha256.Size {
		return nil, api.Errorf(api.BadData, "table %s: the token is damaged; revoke it", dict.TokenTable)
	}
	setIfGiven(&stored.Tables, change.Tables)
	setIfGiven(&stored.Domains, change.Domains)
	setIfGiven(&stored.Write, change.Write)
	setIfGiven(&stored.Admin, change.Admin)
	setIfGiven(&stored.Manage, change.Manage)
	switch {
	case change.Expires == nil:
	case *change.Expires == api.NeverExpires:
		stored.Expires = time.Time{}
	case stored.Expires.UnmarshalText([]byte(*change.Expires)) != nil:
		return nil, api.Errorf(api.Usage, "the field expires must be %q, or a time such as 2030-12-31T23:00:00Z", api.NeverExpires)
	}
	stored.Domains = lowercaseASCII(stored.Domains)
	stored.Hash = stored.markedHash([sha256.Size]byte(stored.Hash))

	if err := r.requireIssuable(stored.public()); err != nil {
		return nil, err
	}
	// Otherwise the caller could pass its rights on to a token that outlives them.
	if own := r.token; !own.Expires.IsZero() && (stored.Expires.IsZero() || stored.Expires.After(own.Expires)) {
		return nil, Denied("the token %s expires at %s; a token that it edits may not expire later", own.Name, formatTime(own.Expires))
	}
	return json.Marshal(stored)
}

func setIfGiven[T any](field, given *T) {
	if given != nil {
		*field = *given
	}
}

func haveSameRights(a, b api.Token) bool {
	return slices.Equal(a.Tables, b.Tables) && slices.Equal(a.Domains, b.Domains) && a.Write == b.Write && a.Admin == b.Admin &&
		a.Manage == b.Manage
}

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
