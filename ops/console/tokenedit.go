package console

import (
	"context"
	"net/url"
	"slices"
	"time"

	"postraft/ops/api"
)

type tokenEditPage struct {
	Token  api.Token       // as it is stored
	Tables map[string]bool // see tokensPage
}

func (tokenEditPage) template() string { return "token-edit" }
func (p tokenEditPage) title() string  { return "Rights of " + p.Token.Name }

// findToken returns the token that the request names, if the caller may list it.
func findToken(r *request) (api.Token, error) {
	tokens, err := r.Session.Tokens()
	if err != nil {
		return api.Token{}, err
	}
	i := slices.IndexFunc(tokens, func(token api.Token) bool { return token.Name == r.field("name") })
	if i < 0 {
		return api.Token{}, api.Errorf(api.NotFound, "there is no such token")
	}
	return tokens[i], nil
}

func showTokenRights(r *request) (response, error) {
	token, err := findToken(r)
	if err != nil {
		return response{}, err
	}
	r.Form = formWithLimits(token)
	for field, isTicked := range map[string]bool{"write": token.Write, "manage": token.Manage, "admin": token.Admin} {
		if isTicked {
			r.Form.Set(field, "on")
		}
	}
	return show(tokenEditPage{Token: token, Tables: tableChoices(r)}), nil
}

func saveTokenRights(r *request) (response, error) {
	stored, err := findToken(r)
	if err != nil {
		return response{}, err
	}
	form := show(tokenEditPage{Token: stored, Tables: tableChoices(r)})
	wanted, err := parseTokenForm(r)
	if err != nil {
		return form, err
	}
	change := api.TokenChange{
		Tables:  &wanted.Tables,
		Domains: &wanted.Domains,
		Write:   &wanted.Write,
		Admin:   &wanted.Admin,
		Manage:  &wanted.Manage,
	}
	if !wanted.Expires.IsZero() {
		change.Expires = new(wanted.Expires.Format(time.RFC3339))
	}
	err = r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		_, err := r.Session.EditToken(ctx, stored.Name, change)
		return err
	})
	switch {
	case err != nil:
		return form, err
	case stored.Name == r.token().Name && !wanted.Admin:
		return redirectTo("/"), nil
	default:
		return redirectTo("/people?" + url.Values{"edited": {stored.Name}}.Encode()), nil
	}
}
