package auth

// This file has the stored form of a token. The secret, such as help-desk.XLVDCRRW5QJAM37TK2GDKZ62KN, is the token's name and a random part.
// Only its hash is stored, under that name.

import (
	"crypto/sha256"
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// A storedToken is a value in dict.TokenTable, in JSON. Snapshots and the other nodes have it too, so its fields must not change, and it
// must be safe for the previous release to ignore a new one.
type storedToken struct {
	Name    string    `json:"name"`
	Tables  []string  `json:"tables"`            // empty means all tables
	Domains []string  `json:"domains,omitempty"` // empty means the entries of all domains
	Write   bool      `json:"write"`
	Admin   bool      `json:"admin,omitempty"`  // may manage tokens
	Manage  bool      `json:"manage,omitempty"` // may manage tables
	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
	Hash    []byte    `json:"hash,omitempty"` // of the secret

	// NeedsSecret keeps a reverse proxy from logging a person in as this token by its name alone. It is set if the administrator of a
	// domain has chosen a name outside that domain.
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
func (t storedToken) hashOf(secret string) []byte {
	return t.withDomainSuffix(sha256.Sum256([]byte(secret)))
}

// withDomainSuffix returns a hash in its stored form. For a token that is limited to domains, it appends a marker. An old agent that does
// not know the field Domains then rejects the secret, instead of granting access to all domains.
func (t storedToken) withDomainSuffix(hash [sha256.Size]byte) []byte {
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

// WithoutDomains returns a value of dict.TokenTable without some of the token's domains. It returns nil if none would be left, because
// an empty list means all domains.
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
