package tokencmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
)

func newListCommand(a *app.App) *cobra.Command {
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
		RunE: a.RunE(func(ctx context.Context, _ []string) error {
			return listTokens(ctx, a)
		}),
	}
}

func listTokens(ctx context.Context, a *app.App) error {
	tokens, err := a.Client().Tokens(ctx)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(tokens)
	}
	g := screen.NewGrid("TOKEN", "MAY", "TABLES", "CREATED", "EXPIRES", "DOMAINS", "BY", "USED")
	for _, token := range tokens {
		g.Add(token.Name, describe.TokenAccess(token), describe.TokenScope(token.Tables),
			screen.TimeOrDash(token.Created), screen.TimeOrDash(token.Expires), describe.TokenScope(token.Domains), screen.TextOrDash(token.By),
			screen.TimeOrDash(token.LastUsed))
	}
	a.PrintGrid(g)
	return nil
}
