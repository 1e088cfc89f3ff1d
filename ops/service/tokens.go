package service

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// Tokens lists the tokens that have no more rights than the caller, without their hashes.
func (s *Session) Tokens() ([]api.Token, error) {
	if err := s.Require(auth.ManageTokens, ""); err != nil {
		return nil, err
	}
	entries, err := s.service.storedTokens()
	if err != nil {
		return nil, err
	}

	tokens := []api.Token{}
	lastUses := s.service.lastUses()
	for _, stored := range entries {
		token, err := auth.DecodeToken(stored)
		if err != nil {
			return nil, err
		}
		if s.rights.RequireWithinOwnRights(token) == nil {
			token.LastUsed = lastUses[auth.IDOfToken(stored)]
			tokens = append(tokens, token)
		}
	}
	return tokens, nil
}

// storedTokens returns the entries of the token table. There are none until the first token has created that table.
func (s *Service) storedTokens() (iter.Seq2[[]byte, []byte], error) {
	entries, err := s.node.Entries(dict.TokenTable, nil)
	if errors.Is(err, dict.ErrNoTable) {
		return func(func(key, value []byte) bool) {}, nil
	}
	return entries, err
}

// CreateToken stores a new token and returns its secret, of which only a hash is kept; see auth.Rights.IssueToken.
func (s *Session) CreateToken(ctx context.Context, token api.Token) (secret string, err error) {
	if err := s.Require(auth.ManageTokens, ""); err != nil {
		return "", err
	}
	secret, encoded, err := s.rights.IssueToken(token)
	if err != nil {
		return "", err
	}
	if err := s.storeToken(ctx, token.Name, encoded); err != nil {
		return "", explainUnknown(err, api.ReasonTokensUnconfirmed)
	}
	return secret, nil
}

// storeToken adds a token to the token table, which it creates if necessary.
func (s *Session) storeToken(ctx context.Context, name string, encoded []byte) error {
	if _, err := s.tokenWriter().AlterTable(ctx, &fsm.Create{Table: dict.TokenTable, Type: dict.TypeHash}, WriteOptions{}); err != nil {
		return err
	}

	err := s.writeToken(ctx, name, encoded, fsm.IfAbsent.Holds)
	if errors.Is(err, opresult.ErrChanged) {
		return api.ReasonTokenExists.Errorf("token %s already exists", name).
			WithCause("there is already a token %q", name).About(api.Subject{Token: name})
	}
	return err
}

// EditToken changes the rights of a token, and returns it as it is then. A token that the caller may not list is reported as missing.
func (s *Session) EditToken(ctx context.Context, name string, change api.TokenChange) (api.Token, error) {
	return s.EditTokenIf(ctx, name, change, func(api.Token) bool { return true })
}

// EditTokenIf is EditToken on a condition. Unless isExpected accepts the stored token, it fails with opresult.ErrChanged.
func (s *Session) EditTokenIf(ctx context.Context, name string, change api.TokenChange, isExpected func(api.Token) bool) (api.Token, error) {
	if err := s.Require(auth.ManageTokens, ""); err != nil {
		return api.Token{}, err
	}
	if change == (api.TokenChange{}) {
		return api.Token{}, api.Errorf(api.Usage, "name at least one right to change")
	}
	if err := s.Barrier(ctx); err != nil {
		return api.Token{}, err
	}
	stored := s.service.node.Item(dict.TokenTable, []byte(name)).Current().Value
	if !s.rights.MayRevoke(stored) {
		return api.Token{}, unknownTokenError(name)
	}
	current, err := auth.DecodeToken(stored)
	if err != nil {
		return api.Token{}, err
	}
	if !isExpected(current) {
		return api.Token{}, fmt.Errorf("edit token %s: %w", name, opresult.ErrChanged)
	}
	edited, err := s.rights.EditToken(stored, change)
	if err != nil {
		return api.Token{}, err
	}

	if err := s.writeToken(ctx, name, edited, fsm.IfValue(stored).Holds); err != nil {
		return api.Token{}, explainUnknown(err, api.ReasonTokensUnconfirmed)
	}
	return auth.DecodeToken(edited)
}

func unknownTokenError(name string) error {
	return api.ReasonUnknownToken.Errorf("token %s does not exist", name).WithCause("there is no token %q", name)
}

// RevokeToken deletes a token. A token that the caller may not list is reported as missing.
func (s *Session) RevokeToken(ctx context.Context, name string) error {
	if err := s.Require(auth.ManageTokens, ""); err != nil {
		return err
	}
	isRevocable := func(item dict.Item) bool { return s.rights.MayRevoke(item.Current().Value) }
	err := s.writeToken(ctx, name, nil, isRevocable)
	if errors.Is(err, opresult.ErrChanged) || errors.Is(err, dict.ErrNoTable) {
		return unknownTokenError(name)
	}
	return explainUnknown(err, api.ReasonTokensUnconfirmed)
}

// writeToken stores a token, or deletes it if value is nil. It fails with opresult.ErrChanged unless the condition holds for its entry.
func (s *Session) writeToken(ctx context.Context, name string, value []byte, condition func(dict.Item) bool) error {
	write := &tables.WriteEntry{Table: dict.TokenTable, Key: []byte(name), Value: value}
	_, err := s.tokenWriter().Submit(ctx, write, WriteOptions{If: tables.IfEntry(write.Table, write.Key, condition)})
	return err
}

// tokenWriter returns a session that may write to the token table, which no token may do directly. The
// history still attributes its changes to the caller.
func (s *Session) tokenWriter() *Session {
	writer := s.service.Session(auth.Job())
	writer.node.Token = s.node.Token
	writer.node.User = s.node.User
	return writer
}

// TokensNamed returns the tokens that have one of some folded names. Whoever removes a person must learn of them, so the right to
// manage tokens is not required.
func (s *Session) TokensNamed(names []string) ([]api.PersonToken, error) {
	if err := s.Require(auth.WriteSomething, ""); err != nil {
		return nil, err
	}
	entries, err := s.service.storedTokens()
	if err != nil {
		return nil, err
	}
	isAdmin := s.Require(auth.ManageTokens, "") == nil
	var tokens []api.PersonToken
	for key, stored := range entries {
		name := string(key)
		if !slices.Contains(names, strings.ToLower(name)) {
			continue
		}
		canRevoke := isAdmin && s.rights.MayRevoke(stored)
		if canRevoke || !s.rights.IsForeignAddress(name) {
			tokens = append(tokens, api.PersonToken{Name: name, CanRevoke: canRevoke})
		}
	}
	return tokens, nil
}

// TokenChanges returns the changes of the tokens that the caller may list, newest first. The key of a record is
// the name of the token, and its operation is "put", "edit" or "delete". It has no values, because those contain the token's hash.
func (s *Session) TokenChanges() []fsm.TableRecord {
	if s.Require(auth.ManageTokens, "") != nil {
		return nil
	}
	var changes []fsm.TableRecord
	records, _ := s.node.FSM().History().Records(s.node.FSM().State(), dict.TokenTable)
	for _, record := range slices.Backward(records) {
		stored := record.New
		if stored == nil {
			stored = record.Old
		}
		if record.Whole || !s.rights.MayRevoke(stored) {
			continue
		}
		change := record.In(dict.TokenTable)
		if record.Old != nil && record.New != nil {
			change.Op = "edit"
		}
		change.Record = &fsm.Record{Index: record.Index, Time: record.Time, Origin: record.Origin, Change: fsm.Change{Key: record.Key}}
		changes = append(changes, change)
	}
	return changes
}
