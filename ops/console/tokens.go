package console

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/service/auth"
)

// maxTokenDays is the longest lifetime that the form accepts for a token.
const maxTokenDays = 3650

type tokensPage struct {
	Tokens  []api.Token
	Tables  map[string]bool // the tables to choose from, and whether each is ticked
	Revoked string          // name of the token that has just been revoked; may be empty
	Created []api.Token     // the tokens that the revoked one has created, which remain valid
	Edited  string          // name of the token whose rights have just been saved; may be empty
	Now     time.Time       // to tell which tokens have expired
}

func (tokensPage) template() string { return "tokens" }
func (tokensPage) title() string    { return "Tokens" }

// newTokensPage returns the page for the current content of r.Form. If the tokens cannot be listed, it returns the
// error together with a page that still has the form.
func newTokensPage(r *request) (tokensPage, error) {
	page := tokensPage{Tables: tableChoices(r), Now: r.Session.Now()}
	var err error
	page.Tokens, err = r.Session.Tokens()
	return page, err
}

// tableChoices returns the tables that a form for a token offers, and whether r.Form has ticked each.
func tableChoices(r *request) map[string]bool {
	choices := map[string]bool{}
	for _, table := range r.Session.TableNames() {
		choices[table] = false
	}
	for _, table := range r.Form["table"] {
		choices[table] = true
	}
	return choices
}

// formWithLimits returns the fields for the tables and domains of a token. A new token must have at least the limits of the caller's own.
func formWithLimits(token api.Token) url.Values {
	return url.Values{"table": token.Tables, "domains": {strings.Join(token.Domains, " ")}}
}

func showTokens(r *request) (response, error) {
	edited := r.field("edited")
	r.Form = formWithLimits(r.token())
	page, err := newTokensPage(r)
	if slices.ContainsFunc(page.Tokens, func(token api.Token) bool { return token.Name == edited }) {
		page.Edited = edited
	}
	return show(page), err
}

// tokenPage shows the secret of a new token. That happens only once.
type tokenPage struct {
	Secret string
	Token  api.Token
}

func (tokenPage) template() string { return "token" }
func (p tokenPage) title() string  { return "Token for " + p.Token.Name }

func createToken(r *request) (response, error) {
	// After a failure, the form matters more than the list, so an error of the list is ignored.
	form, _ := newTokensPage(r)
	token, err := parseTokenForm(r)
	if err != nil {
		return show(form), err
	}

	var secret string
	err = r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		var err error
		secret, err = r.Session.CreateToken(ctx, token)
		return err
	})
	if err != nil {
		return show(form), err
	}
	return show(tokenPage{Secret: secret, Token: token}), nil
}

func parseTokenForm(r *request) (api.Token, error) {
	token := api.Token{
		Name:    r.field("name"),
		Tables:  r.Form["table"],
		Domains: dict.Words(r.field("domains")),
		Write:   r.checked("write"),
		Admin:   r.checked("admin"),
		Manage:  r.checked("manage"),
	}
	if !auth.IsTokenName(token.Name) {
		return api.Token{}, wording.FormError("Use only the letters a to z, digits, dots and hyphens in the name, such as anna.berg, or an email address.")
	}
	if r.field("days") == "" {
		return token, nil
	}

	days := r.number("days")
	if days < 1 || days > maxTokenDays {
		return api.Token{}, wording.FormError(fmt.Sprintf("Enter a number of days from 1 to %d, or leave the field empty.", maxTokenDays))
	}
	token.Expires = r.Session.Now().UTC().Truncate(time.Second).AddDate(0, 0, int(days))
	return token, nil
}

// revokePage asks for a confirmation, because a revocation cannot be undone.
type revokePage struct {
	Name string // of the token
}

func (revokePage) template() string { return "revoke" }
func (p revokePage) title() string  { return "Revoke the token of " + p.Name + "?" }

// revokeToken asks whether the token in the query should be revoked, and revokes it when the form is submitted.
func revokeToken(r *request) (response, error) {
	question := revokePage{Name: r.field("name")}
	if !auth.IsTokenName(question.Name) {
		return response{}, api.Errorf(api.NotFound, "there is no such token")
	}
	if !r.isPost() {
		return show(question), nil
	}
	err := r.Session.WithQuorum(r.Context(), func(ctx context.Context) error {
		return r.Session.RevokeToken(ctx, question.Name)
	})
	if err != nil {
		return show(question), err
	}
	if question.Name == r.token().Name {
		return redirectTo("/login"), nil
	}
	return showRevoked(r, question.Name)
}

// showRevoked confirms the revocation of a token.
func showRevoked(r *request, name string) (response, error) {
	r.Form = formWithLimits(r.token())
	page, err := newTokensPage(r)
	page.Revoked = name
	page.Created = api.TokensCreatedBy(name, page.Tokens)
	return show(page), err
}
