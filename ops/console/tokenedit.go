package console

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/tables/opresult"
)

// tokenEditPage is the form for the rights of a token. The form submits all rights, so a stale one would give back a right that somebody
// else has taken away. Like the form for an entry, it therefore saves only if the token is still as it has shown it.
type tokenEditPage struct {
	Token  api.Token       // as it is stored
	Tables map[string]bool // see tokensPage
	Seen   string          // identifies the version of the token that the form is based on; see seenToken

	// HasConflict is true if the fields have rights that could not be saved, because the token has changed.
	HasConflict bool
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
	return show(tokenEditPage{Token: token, Tables: tableChoices(r), Seen: seenToken(token)}), nil
}

func saveTokenRights(r *request) (response, error) {
	stored, err := findToken(r)
	if err != nil {
		return response{}, err
	}
	form := show(tokenEditPage{Token: stored, Tables: tableChoices(r), Seen: r.field("seen")})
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
	isAsSeen := func(current api.Token) bool {
		return r.field("seen") == "" || r.field("seen") == seenToken(current)
	}
	err = r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		_, err := r.Session.EditTokenIf(ctx, stored.Name, change, isAsSeen)
		return err
	})
	switch {
	case errors.Is(err, opresult.ErrChanged):
		return showTokenConflict(r)
	case err != nil:
		return form, err
	case stored.Name == r.token().Name && !wanted.Admin:
		return redirectTo("/"), nil
	default:
		return redirectTo("/people?" + url.Values{"edited": {stored.Name}}.Encode()), nil
	}
}

// showTokenConflict shows the current rights of a token beside those that could not be saved. The form is then based on the current ones.
func showTokenConflict(r *request) (response, error) {
	current, err := findToken(r)
	if err != nil {
		return response{}, err
	}
	page := tokenEditPage{
		Token:       current,
		Tables:      tableChoices(r),
		Seen:        seenToken(current),
		HasConflict: true,
	}
	return show(page), api.Errorf(api.Changed, "nothing was saved: somebody else has changed this token since you opened it")
}

// seenToken returns the value of the field "seen". It includes the time of creation, because a name can be revoked and given out again.
func seenToken(token api.Token) string {
	return inputDigest(
		fmt.Sprint(token.Tables),
		fmt.Sprint(token.Domains),
		fmt.Sprint(token.Write, token.Manage, token.Admin),
		fmt.Sprint(token.Created.UnixNano(), token.Expires.Unix()),
	)
}
