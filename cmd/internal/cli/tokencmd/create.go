package tokencmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

type createResult struct {
	Name  string `json:"name"`
	Token string `json:"token"`
}

type createCommand struct {
	*app.App
	rights   api.Token
	lifetime string
}

func newCreateCommand(a *app.App) *cobra.Command {
	c := &createCommand{App: a}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token and print it; it cannot be shown again",
		Example: `  postraft token create help-desk --table virtual_alias --write --expires 90d
  postraft token create anna --domain example.com --table virtual_alias --write`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	flags := cmd.Flags()
	addRightsFlags(flags, &c.rights)
	flags.StringVar(&c.lifetime, "expires", "", "let the token expire after this `duration`, such as 90d or 12h")
	return cmd
}

func (c *createCommand) run(ctx context.Context, args []string) error {
	token := c.rights
	token.Name = args[0]
	if c.lifetime != "" {
		expires, err := tokenExpiry(ctx, c.App, c.lifetime)
		if err != nil {
			return err
		}
		token.Expires = expires
	}
	secret, err := c.Client().CreateToken(ctx, token)
	if err != nil {
		return err
	}
	warnOfMissingTables(ctx, c.App, token.Name, token.Tables)
	c.PrintConfirmation(app.Confirmationf("Created token %s, which is shown only once.", token.Name).
		WithUndo(c.Suggest("token revoke", token.Name)))
	return c.PrintResult(createResult{Name: token.Name, Token: secret}, "%s", secret)
}
