package tokencmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
)

// listCommand implements "postraft token list".
type listCommand struct {
	*app.App
}

func newListCommand(a *app.App) *cobra.Command {
	c := &listCommand{App: a}
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens, their rights and their last use",
		Long: `Lists the tokens. MAY shows what a token may do within its TABLES and DOMAINS:

  read    read entries
  write   read and change entries
  manage  also create, configure, rename and drop tables
  admin   also manage tokens with the same or fewer rights

BY is who created the token, and USED is its last use, up to five minutes late.`,
		Example: "  postraft token list",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
}

func (c *listCommand) run(ctx context.Context, _ []string) error {
	tokens, err := c.Client().Tokens(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(tokens)
	}
	g := screen.NewGrid("TOKEN", "MAY", "TABLES", "CREATED", "EXPIRES", "DOMAINS", "BY", "USED")
	for _, token := range tokens {
		g.Add(token.Name, describe.TokenAccess(token), describe.TokenScope(token.Tables),
			screen.TimeOrDash(token.Created), screen.TimeOrDash(token.Expires), describe.TokenScope(token.Domains), screen.TextOrDash(token.By),
			screen.TimeOrDash(token.LastUsed))
	}
	c.PrintGrid(g)
	return nil
}
