package tokencmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// A revokeResult is the JSON result of "postraft token revoke".
type revokeResult struct {
	Revoked string `json:"revoked"`
}

// revokeCommand implements "postraft token revoke".
type revokeCommand struct {
	*app.App
}

func newRevokeCommand(a *app.App) *cobra.Command {
	c := &revokeCommand{App: a}
	return &cobra.Command{
		Use:     "revoke NAME",
		Short:   "Revoke a token; other relays refuse it once the change has reached them",
		Example: "  postraft token revoke help-desk",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
}

func (c *revokeCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if err := c.Client().RevokeToken(ctx, name); err != nil {
		return err
	}
	done := app.Confirmationf("Revoked token %s permanently.", name)
	return c.PrintChange(done, revokeResult{Revoked: name}, "%s: revoked", name)
}
