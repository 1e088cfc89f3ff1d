package auth

// This file decides which tokens a caller may create, edit and revoke. One rule holds for all three: the token may have no right that the
// caller lacks. For example, the administrator of example.com can create a token for that domain, but none for all domains.

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// IssueToken returns the secret of a new token, and the value to store for it. The token may not have more rights than the caller, nor
// outlive the caller's own token. If it has no expiry, it inherits the caller's.
func (r Rights) IssueToken(token api.Token) (secret string, value []byte, err error) {
	token.Domains = lowercaseASCII(token.Domains)
	if err := r.requireIssuable(token); err != nil {
		return "", nil, err
	}

	// Behind a reverse proxy, a user gets the rights of the token that has the user's name, and needs no secret. So the administrator of
	// example.com must not name a token bob@example.org. A name without a domain, such as "backup", is allowed, but needs its secret.
	isForeignName := r.IsForeignAddress(token.Name)
	if isForeignName && strings.Contains(token.Name, "@") {
		return "", nil, Denied("the token %s can name a token only after an address of %s", r.Name(), strings.Join(r.Domains(), ", "))
	}
	expires, err := r.limitExpiry(token.Expires)
	if err != nil {
		return "", nil, err
	}

	secret = token.Name + "." + rand.Text()
	stored := storedToken{
		Name:    token.Name,
		Tables:  token.Tables,
		Domains: token.Domains,
		Write:   token.Write,
		Admin:   token.Admin,
		Manage:  token.Manage,
		Created: r.node.Now().UTC().Truncate(time.Second),
		By:      r.Name(),
		Expires: expires,

		NeedsSecret: isForeignName,
	}
	stored.Hash = stored.hashOf(secret)
	value, err = json.Marshal(stored)
	if err != nil {
		// Only a year outside 0 to 9999 cannot be encoded.
		return "", nil, api.Errorf(api.Usage, "the expiry of the token is out of range")
	}
	return secret, value, nil
}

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
	if change.Expires != nil {
		expires, err := parseExpiry(*change.Expires)
		if err != nil {
			return nil, err
		}
		stored.Expires = expires
	}
	stored.Domains = lowercaseASCII(stored.Domains)

	// The stored hash has a marker if the token is limited to domains, and the edit may have changed that.
	stored.Hash = stored.withDomainSuffix([sha256.Size]byte(stored.Hash))

	if err := r.requireIssuable(stored.public()); err != nil {
		return nil, err
	}
	// Otherwise the caller could pass its rights on to a token that outlives them.
	if own := r.token; !own.Expires.IsZero() && (stored.Expires.IsZero() || stored.Expires.After(own.Expires)) {
		return nil, Denied("the token %s expires at %s; a token that it edits may not expire later", own.Name, formatTime(own.Expires))
	}
	return json.Marshal(stored)
}

// parseExpiry returns zero for a token that never expires.
func parseExpiry(text string) (time.Time, error) {
	var expires time.Time
	if text == api.NeverExpires {
		return expires, nil
	}
	if err := expires.UnmarshalText([]byte(text)); err != nil {
		return time.Time{}, api.Errorf(api.Usage, "the field expires must be %q, or a time such as 2030-12-31T23:00:00Z", api.NeverExpires)
	}
	return expires, nil
}

func setIfGiven[T any](field, given *T) {
	if given != nil {
		*field = *given
	}
}

// requireIssuable returns an error unless a token is valid, and has no right that the caller lacks.
func (r Rights) requireIssuable(token api.Token) error {
	if err := validateToken(token); err != nil {
		return err
	}
	if err := r.RequireWithinOwnRights(token); err != nil {
		return err
	}
	return r.requireVisiblePasswordTables(token)
}

// MayRevoke reports whether the caller may delete a value of dict.TokenTable. An operator may even delete one that cannot be decoded.
func (r Rights) MayRevoke(value []byte) bool {
	if value == nil || r.HasAllRights() {
		return value != nil
	}
	token, err := DecodeToken(value)
	return err == nil && r.RequireWithinOwnRights(token) == nil
}

// limitExpiry returns the expiry for a new token, given the requested one. Zero means never.
func (r Rights) limitExpiry(requested time.Time) (time.Time, error) {
	own := r.token
	switch {
	case own.Expires.IsZero():
		return requested, nil
	case requested.IsZero():
		return own.Expires, nil
	case requested.After(own.Expires):
		return time.Time{}, Denied("the token %s expires at %s; the new token may not expire later", own.Name, formatTime(own.Expires))
	default:
		return requested, nil
	}
}

func validateToken(token api.Token) error {
	if !IsTokenName(token.Name) {
		return api.Errorf(api.BadData, "token name %.200q: want 1 to 128 of A-Z a-z 0-9 . _ - @ + '", token.Name)
	}
	if token.Manage && (!token.Write || len(token.Domains) > 0) {
		return api.Errorf(api.Usage, "a token that manages tables needs the right to write, and cannot be limited to domains")
	}
	for _, table := range token.Tables {
		if err := dict.CheckTableName(table); err != nil {
			return err
		}
	}
	for _, domain := range token.Domains {
		if !mailaddr.IsDomain(domain) {
			return api.Errorf(api.Usage, "%q is not a domain; write it as example.com, and name each subdomain separately", domain)
		}
	}
	return nil
}

// lowercaseASCII returns the domains with A to Z in lower case. Other letters are kept, because each table
// folds them according to its own settings.
func lowercaseASCII(domains []string) []string {
	const onlyASCII = true
	var lowered []string
	for _, domain := range domains {
		lowered = append(lowered, string(dict.AppendFoldAs(nil, []byte(domain), onlyASCII)))
	}
	return lowered
}
