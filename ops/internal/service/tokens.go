package service

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/role"
	"postraft/ops/tables"
)

// Tokens lists the tokens that have no more rights than the caller, without their hashes.
func (s *Session) Tokens() ([]api.Token, error) {
	if err := s.Require(ManageTokens, ""); err != nil {
		return nil, err
	}
	tokens := []api.Token{}
	entries, err := s.service.node.Entries(dict.TokenTable, nil)
	if errors.Is(err, dict.ErrNoTable) {
		return tokens, nil
	}
	if err != nil {
		return nil, err
	}

	for _, stored := range entries {
		var token api.Token
		if err := json.Unmarshal(stored, &token); err != nil {
			return nil, api.Errorf(api.BadData, "table %s: %v", dict.TokenTable, err)
		}
		if s.requireCovered(token) == nil {
			token.Hash = nil
			tokens = append(tokens, token)
		}
	}
	return tokens, nil
}

// CreateToken stores a new token and returns its secret, of which only a hash is kept. The token may not
// have more rights than the caller, nor outlive the caller's own token. If it has no expiry, it inherits
// the caller's.
func (s *Session) CreateToken(ctx context.Context, token api.Token) (secret string, err error) {
	if err := s.Require(ManageTokens, ""); err != nil {
		return "", err
	}
	token.Domains = lowercaseASCII(token.Domains)
	if err := validateToken(token); err != nil {
		return "", err
	}
	if err := s.requireCovered(token); err != nil {
		return "", err
	}
	token.Expires, err = s.limitExpiry(token.Expires)
	if err != nil {
		return "", err
	}

	secret = token.Name + "." + rand.Text()
	token.Hash = hashSecret(token, secret)
	token.Created = s.Now().UTC().Truncate(time.Second)
	token.By = s.caller.token.Name
	if err := s.storeToken(ctx, token); err != nil {
		return "", explainUnknown(err, api.ReasonTokensUnconfirmed)
	}
	return secret, nil
}

// storeToken adds a token to the token table, which it creates if necessary.
func (s *Session) storeToken(ctx context.Context, token api.Token) error {
	encoded, err := json.Marshal(token)
	if err != nil {
		// Only a year outside 0 to 9999 cannot be encoded.
		return api.Errorf(api.Usage, "the expiry of the token is out of range")
	}
	writer := s.tokenWriter()
	if _, err := writer.AlterTable(ctx, &fsm.Create{Table: dict.TokenTable, Type: dict.TypeHash}, WriteOptions{}); err != nil {
		return err
	}

	write := &tables.WriteEntry{Table: dict.TokenTable, Key: []byte(token.Name), Value: encoded}
	_, err = writer.Submit(ctx, write, WriteOptions{If: tables.IfEntry(write.Table, write.Key, fsm.IfAbsent.Holds)})
	if errors.Is(err, tables.ErrChanged) {
		return api.Errorf(api.Exists, "token %s already exists", token.Name).
			Because(api.ReasonTokenExists).About(api.Subject{Token: token.Name})
	}
	return err
}

// RevokeToken deletes a token. A token that the caller may not list is reported as missing.
func (s *Session) RevokeToken(ctx context.Context, name string) error {
	if err := s.Require(ManageTokens, ""); err != nil {
		return err
	}
	deletion := &tables.WriteEntry{Table: dict.TokenTable, Key: []byte(name)}
	isRevocable := tables.IfEntry(deletion.Table, deletion.Key, func(item dict.Item) bool { return s.mayRevoke(item.Current().Value) })
	_, err := s.tokenWriter().Submit(ctx, deletion, WriteOptions{If: isRevocable})
	if errors.Is(err, tables.ErrChanged) || errors.Is(err, dict.ErrNoTable) {
		return api.Errorf(api.NotFound, "token %s does not exist", name).Because(api.ReasonUnknownToken)
	}
	return explainUnknown(err, api.ReasonTokensUnconfirmed)
}

// mayRevoke reports whether the caller may delete a stored token. An operator may even delete one that
// cannot be decoded.
func (s *Session) mayRevoke(stored []byte) bool {
	if stored == nil {
		return false
	}
	if s.caller.hasAllRights() {
		return true
	}
	var token api.Token
	return json.Unmarshal(stored, &token) == nil && s.requireCovered(token) == nil
}

// tokenWriter returns a session that may write to the token table, which no token may do directly. The
// history still attributes its changes to the caller.
func (s *Session) tokenWriter() *Session {
	writer := s.service.Session(Job())
	writer.node.Token = s.caller.token.Name
	return writer
}

// limitExpiry returns the expiry for a new token, given the requested one. Zero means never.
func (s *Session) limitExpiry(requested time.Time) (time.Time, error) {
	own := s.caller.token
	switch {
	case own.Expires.IsZero():
		return requested, nil
	case requested.IsZero():
		return own.Expires, nil
	case requested.After(own.Expires):
		return time.Time{}, denied("the token %s expires at %s; the new token may not expire later", own.Name, formatTime(own.Expires))
	default:
		return requested, nil
	}
}

// validateToken checks the names of a token, its tables and its domains.
func validateToken(token api.Token) error {
	if dict.CheckTableName(token.Name) != nil {
		return api.Errorf(api.BadData, "token name %.200q: want 1 to 128 of A-Z a-z 0-9 . _ -", token.Name)
	}
	for _, table := range token.Tables {
		if err := dict.CheckTableName(table); err != nil {
			return err
		}
	}
	for _, domain := range token.Domains {
		if !role.IsDomain(domain) {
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
