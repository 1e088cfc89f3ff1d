package helpdesk

import (
	"context"
	"slices"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// personAttempts is how often an event is planned if others keep changing its entries, as when several people join one list.
const personAttempts = 10

// A PersonResult describes an arrival, a change of name or a departure.
type PersonResult struct {
	service.Result
	Report api.PersonReport
	Intent people.Intent // for Outlook
}

// ChangePerson makes all edits of an event as one change. Tokens are revoked afterwards, and an undo does not restore them.
func (d *Desk) ChangePerson(ctx context.Context, event people.Event, opts service.WriteOptions) (PersonResult, error) {
	if err := d.Require(auth.WriteSomething, ""); err != nil {
		return PersonResult{}, err
	}
	opts.SkipEffects = true // They depend on the intent.
	for attempt := 1; ; attempt++ {
		plan, err := d.planEvent(ctx, event)
		if err != nil {
			return PersonResult{}, err
		}
		result, err := d.Batch(ctx, plan.Edits, opts)
		if api.HasKind(err, api.Changed) && opts.If == nil && attempt < personAttempts {
			continue
		}
		if err == nil && !opts.DryRun {
			err = d.revokeAfterDeparture(ctx, plan.Tokens)
		}
		return PersonResult{Result: result, Report: plan.PersonReport, Intent: plan.Intent}, err
	}
}

// planEvent returns the plan for current tables, with the tokens of the person.
func (d *Desk) planEvent(ctx context.Context, event people.Event) (people.Plan, error) {
	if err := d.Barrier(ctx); err != nil {
		return people.Plan{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, peopleTimeout)
	defer cancel()
	var plan people.Plan
	err := d.WithPeople(ctx, func(directory *people.Directory) error {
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
	if d.rights.IsRestricted() && len(plan.Logins) > 0 {
		plan.Remarks = append(plan.Remarks, "Lists that you may not read stay as they are.")
	}

	plan.Tokens, err = d.TokensNamed(plan.Logins)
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

func (d *Desk) revokeAfterDeparture(ctx context.Context, tokens []api.PersonToken) error {
	for _, token := range tokens {
		if !token.Revoked {
			continue
		}
		if err := d.RevokeToken(ctx, token.Name); err != nil && !api.HasKind(err, api.NotFound) {
			return api.ReasonTokensUnconfirmed.Errorf("the entries were changed, but the token %s may still work: %v", token.Name, err)
		}
	}
	return nil
}
