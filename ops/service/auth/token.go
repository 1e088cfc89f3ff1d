package auth

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// A storedToken is a value in dict.TokenTable, in JSON. Snapshots and the other nodes have it too, so its fields must not change, and it
// must be safe for the previous release to ignore a new one.
type storedToken struct {
	Name    string    `json:"name"`
	Tables  []string  `json:"tables"`
	Domains []string  `json:"domains,omitempty"`
	Write   bool      `json:"write"`
	Admin   bool      `json:"admin,omitempty"`
	Manage  bool      `json:"manage,omitempty"`
	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
	Hash    []byte    `json:"hash,omitempty"` // of the secret

	// NeedsSecret is true if the name is not a login for a proxy, because its creator had no authority over that name.
	NeedsSecret bool `json:"needs_secret,omitempty"`
}

// public returns what a client may see of the token.
func (t storedToken) public() api.Token {
	return api.Token{
		Name:    t.Name,
		Tables:  t.Tables,
		Domains: t.Domains,
		Write:   t.Write,
		Admin:   t.Admin,
		Manage:  t.Manage,
		Created: t.Created,
		By:      t.By,
		Expires: t.Expires,
	}
}

// hashOf returns the hash that is stored for a secret.
//
// The hash of a token with domains is one byte longer. A relay that is too old to know about domains
// therefore rejects such a token, instead of granting it all keys.
func (t storedToken) hashOf(secret string) []byte {
	return t.markedHash(sha256.Sum256([]byte(secret)))
}

func (t storedToken) markedHash(hash [sha256.Size]byte) []byte {
	if len(t.Domains) > 0 {
		return append(hash[:], 'd')
	}
	return hash[:]
}

// DecodeToken returns the token in a value of dict.TokenTable, without its hash.
func DecodeToken(value []byte) (api.Token, error) {
	var stored storedToken
	if err := json.Unmarshal(value, &stored); err != nil {
		return api.Token{}, api.Errorf(api.BadData, "table %s: %v", dict.TokenTable, err)
	}
	return stored.public(), nil
}

// IssueToken returns the secret of a new token, and the value to store for it. The token may not have more rights than the caller, nor
// outlive the caller's own token. If it has no expiry, it inherits the caller's.
func (r Rights) IssueToken(token api.Token) (secret string, value []byte, err error) {
	token.Domains = lowercaseASCII(token.Domains)
	if err := r.requireIssuable(token); err != nil {
		return "", nil, err
	}
	// Behind a proxy, the name of a token is the login of whoever has that name. A bare name such as "ceo" belongs to no domain, so the
	// administrator of one can give it to a script, but cannot make it a login.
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

// requireIssuable returns an error unless a token is valid, and has no right that the caller lacks.
func (r Rights) requireIssuable(token api.Token) error {
	if err := validateToken(token); err != nil {
		return err
	}
	if err := r.RequireCovered(token); err != nil {
		return err
	}
	return r.requireGrantable(token)
}

// MayRevoke reports whether the caller may delete a value of dict.TokenTable. An operator may even delete one that cannot be decoded.
func (r Rights) MayRevoke(value []byte) bool {
	if value == nil || r.HasAllRights() {
		return value != nil
	}
	token, err := DecodeToken(value)
	return err == nil && r.RequireCovered(token) == nil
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

// tokenName matches the name of a token, which may be a mail address.
var tokenName = regexp.MustCompile(`^[\w.@+'-]{1,128}$`)

// IsTokenName reports whether a token can have this name.
func IsTokenName(name string) bool {
	return tokenName.MatchString(name)
}

// randomPart matches the end of a secret: a dot and the result of rand.Text.
var randomPart = regexp.MustCompile(`\.[A-Z2-7]{26,}$`)

// HasFormOfSecret reports whether a bearer token can be one of postraft's, as opposed to a JWT, for example.
func HasFormOfSecret(text string) bool {
	return randomPart.MatchString(text)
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
	var lowered []string
	for _, domain := range domains {
		lowered = append(lowered, string(dict.AppendFoldAs(nil, []byte(domain), true)))
	}
	return lowered
}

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
