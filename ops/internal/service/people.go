package service

import (
	"context"
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/helpdesk/people"
)

// personAttempts is how often an event is planned if others keep changing its entries, as when several people join one list.
const personAttempts = 10

// A PersonResult describes an arrival, a change of name or a departure.
type PersonResult struct {
	Result
	Report api.PersonReport
}

// ChangePerson makes all edits of an event as one change. Tokens are revoked afterwards, and an undo does not restore them.
func (s *Session) ChangePerson(ctx context.Context, event people.Event, opts WriteOptions) (PersonResult, error) {
	if err := s.Require(auth.WriteSomething, ""); err != nil {
		return PersonResult{}, err
	}
	for attempt := 1; ; attempt++ {
		plan, err := s.planEvent(ctx, event)
		if err != nil {
			return PersonResult{}, err
		}
		opts.Intent = plan.Intent
		result, err := s.Batch(ctx, plan.Edits, opts)
		if api.HasKind(err, api.Changed) && opts.If == nil && attempt < personAttempts {
			continue
		}
		if err == nil && !opts.DryRun {
			err = s.revokeAfterDeparture(ctx, plan.Tokens)
		}
		return PersonResult{Result: result, Report: plan.PersonReport}, err
	}
}

// planEvent returns the plan for current tables, with the tokens of the person.
func (s *Session) planEvent(ctx context.Context, event people.Event) (people.Plan, error) {
	if err := s.Barrier(ctx); err != nil {
		return people.Plan{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, peopleTimeout)
	defer cancel()
	var plan people.Plan
	err := s.WithPeople(ctx, func(directory *people.Directory) error {
		var err error
		plan, err = event.Plan(directory)
		return err
	})
	if ctx.Err() != nil {
		return people.Plan{}, api.Errorf(api.Retry, "the tables of the relays did not answer in time, and nothing was changed")
	}
	if err != nil {
		return people.Plan{}, err
	}
	if s.rights.IsRestricted() && len(plan.Logins) > 0 {
		plan.Remarks = append(plan.Remarks, "Lists that you may not read stay as they are.")
	}

	plan.Tokens, err = s.tokensNamed(plan.Logins)
	if err != nil {
		return people.Plan{}, err
	}
	for _, name := range plan.Revoke {
		position := slices.IndexFunc(plan.Tokens, func(token api.PersonToken) bool { return token.Name == name && token.CanRevoke })
		if position < 0 {
			return people.Plan{}, auth.Denied("this person has no token %.128q that you may revoke", name)
		}
		plan.Tokens[position].Revoked = true
	}
	return plan, nil
}

// tokensNamed returns the tokens that have one of some folded names. Whoever removes a person must learn of them, so the right to
// manage tokens is not required.
func (s *Session) tokensNamed(names []string) ([]api.PersonToken, error) {
	entries, err := s.service.node.Entries(dict.TokenTable, nil)
	if errors.Is(err, dict.ErrNoTable) {
		return nil, nil
	}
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

func (s *Session) revokeAfterDeparture(ctx context.Context, tokens []api.PersonToken) error {
	for _, token := range tokens {
		if !token.Revoked {
			continue
		}
		if err := s.RevokeToken(ctx, token.Name); err != nil && !api.HasKind(err, api.NotFound) {
			return api.Errorf(api.UnknownOutcome, "the entries were changed, but the token %s may still work: %v", token.Name, err).
				Because(api.ReasonTokensUnconfirmed)
		}
	}
	return nil
}
