package tokencmd

// This file implements "postraft token revoke". An administrator who leaves may still hold the secrets of the tokens that she has
// created, so the command lists them:
//
//	Revoked token maria permanently.
//	postraft: warning: tokens that maria has created remain valid:
//	  script (may write; tables: all; domains: all; expires: -)
//	To revoke them too:
//	  postraft token revoke script
//
// It revokes them only on request, because colleagues and scripts may depend on them.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
)

type revokeResult struct {
	Revoked string   `json:"revoked"`
	Created []string `json:"created,omitempty"` // the tokens that the revoked one has created, which remain valid
}

type revokeCommand struct {
	*app.App
}

func newRevokeCommand(a *app.App) *cobra.Command {
	c := &revokeCommand{App: a}
	return &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke a token; other relays refuse it once the change has reached them",
		Long: `Revokes a token. Other relays refuse it once the change has reached them.

Tokens that it has created remain valid. The command lists them, and on a terminal offers to revoke them too.`,
		Example: "  postraft token revoke help-desk",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
}

func (c *revokeCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	// A caller that revokes its own token cannot list any afterwards. A failure here must not prevent the revocation.
	before, _ := c.DetailsClient().Tokens(ctx)
	if err := c.Client().RevokeToken(ctx, name); err != nil {
		return err
	}
	tokens, listErr := c.DetailsClient().Tokens(ctx)
	if listErr != nil {
		tokens = before
	}
	created := api.TokensCreatedBy(name, tokens)
	if err := c.printRevoked(name, created); err != nil {
		return err
	}

	switch {
	case listErr != nil && before == nil:
		c.Warnf("any tokens that %s has created remain valid, and could not be listed: %v; see: %s", name, listErr, c.Suggest("token list"))
		return nil
	case len(created) == 0:
		return nil
	}
	c.warnOfCreated(name, created)
	if api.HasKind(listErr, api.NoToken) {
		c.printCommand("Your own token is revoked. To revoke them too, run on a relay:", created, app.SuggestOnRelay)
		return nil
	}
	c.printCommand("To revoke them too:", created, c.Suggest)
	return c.offerToRevoke(ctx, created)
}

func (c *revokeCommand) printRevoked(name string, created []api.Token) error {
	result := revokeResult{Revoked: name}
	for _, token := range created {
		result.Created = append(result.Created, token.Name)
	}
	return c.PrintChange(app.Confirmationf("Revoked token %s permanently.", name), result, "%s: revoked", name)
}

func (c *revokeCommand) warnOfCreated(name string, created []api.Token) {
	c.Warnf("tokens that %s has created remain valid:", name)
	for _, token := range created {
		details := describe.TokenRights(token)
		if token.By != name {
			details += "; created through " + token.By
		}
		fmt.Fprintf(c.Stderr, "  %s (%s)\n", token.Name, details)
	}
}

// printCommand prints one line for the shell that revokes some tokens.
func (c *revokeCommand) printCommand(heading string, tokens []api.Token, suggest func(command string, args ...string) app.Suggestion) {
	var steps []string
	for _, name := range c.revocationOrder(tokens) {
		steps = append(steps, suggest("token revoke", name).String())
	}
	fmt.Fprintf(c.Stderr, "%s\n  %s\n", heading, strings.Join(steps, " && "))
}

func (c *revokeCommand) offerToRevoke(ctx context.Context, tokens []api.Token) error {
	if !c.IsInteractive() {
		return nil
	}
	isAccepted, err := c.Offer("Revoke them now?")
	if err != nil || !isAccepted {
		return err
	}
	for _, name := range c.revocationOrder(tokens) {
		err := c.Client().RevokeToken(ctx, name)
		if err != nil && !api.HasKind(err, api.NotFound) { // A colleague may have revoked it since the question.
			return fmt.Errorf("revoke token %s: %w", name, err)
		}
		if err := c.printRevoked(name, nil); err != nil {
			return err
		}
	}
	return nil
}

// revocationOrder returns the names of some created tokens. Each precedes its creator, so that no step lists it again. The caller's own
// token comes last, because the other steps need it.
func (c *revokeCommand) revocationOrder(created []api.Token) []string {
	var others, own []string
	for _, token := range slices.Backward(created) {
		if token.Name == c.TokenName() {
			own = append(own, token.Name)
		} else {
			others = append(others, token.Name)
		}
	}
	return append(others, own...)
}
