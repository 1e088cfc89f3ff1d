package service

import (
	"bytes"
	"context"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// A Delegate is a token that is limited to some domains, including one that is to be removed.
type Delegate struct {
	Name      string
	HasOthers bool // the token has further domains, which it keeps
	CanEnd    bool // the caller has all rights that the token has to the domain

	stored []byte
}

// Delegates returns the tokens for a domain, which is given by its folded spellings. Whoever removes a domain needs them, so the right
// to manage tokens is not required.
func (s *Session) Delegates(spellings []string) ([]Delegate, error) {
	if err := s.Require(auth.WriteSomething, ""); err != nil {
		return nil, err
	}
	entries, err := s.service.storedTokens()
	if err != nil {
		return nil, err
	}

	var delegates []Delegate
	for _, stored := range entries {
		token, err := auth.DecodeToken(stored)
		if err != nil {
			return nil, err
		}
		granted := len(token.Domains)
		token.Domains = slices.DeleteFunc(token.Domains, func(domain string) bool { return !isSpelling(spellings, domain) })
		isVisible := slices.ContainsFunc(token.Domains, func(domain string) bool { return !s.rights.IsForeignAddress("@" + domain) })
		if !isVisible {
			continue
		}
		delegates = append(delegates, Delegate{
			Name:      token.Name,
			HasOthers: len(token.Domains) < granted,
			CanEnd:    s.rights.RequireWithinOwnRights(token) == nil,
			stored:    bytes.Clone(stored),
		})
	}
	return delegates, nil
}

// EndDelegations takes a domain from those of its Delegates that the caller can end. A token without another domain is revoked.
func (s *Session) EndDelegations(ctx context.Context, spellings []string) error {
	delegates, err := s.Delegates(spellings)
	if err != nil {
		return err
	}
	for _, delegate := range delegates {
		if !delegate.CanEnd {
			continue
		}
		rest, err := auth.WithoutDomains(delegate.stored, func(domain string) bool { return isSpelling(spellings, domain) })
		if err != nil {
			return err
		}
		if err := s.writeToken(ctx, delegate.Name, rest, fsm.IfValue(delegate.stored).Holds); err != nil {
			return explainUnknown(err, api.ReasonTokensUnconfirmed)
		}
	}
	return nil
}

func isSpelling(spellings []string, domain string) bool {
	return slices.Contains(spellings, string(dict.Fold([]byte(domain))))
}
