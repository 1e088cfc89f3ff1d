package sourcecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

func newForgetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "forget TABLE",
		Short: "Keep a table without its source",
		Long: `The cluster remembers that a table has a source. If no node defines that source any more, the table counts as stale, and
"status" warns. This command confirms that the source was removed on purpose. The table keeps its entries.

First remove the source from the settings of every node, and reload their agents. The same applies to a watched file whose node has
been removed, or migrated back with "adopt --leave".`,
		Example:           "  postraft source forget virtual_alias",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE: a.RunE(func(ctx context.Context, args []string) error {
			return forgetSource(ctx, a, args[0])
		}),
	}
}

type forgetResult struct {
	Forgotten string `json:"forgotten"` // the name of the table
}

func forgetSource(ctx context.Context, a *app.App, table string) error {
	if err := a.Client().ForgetSource(ctx, table); err != nil {
		return err
	}
	done := app.Confirmationf("Forgot the source of %s, which keeps its entries.", table)
	return a.PrintChange(done, forgetResult{Forgotten: table}, "%s: the table keeps its entries, and has no source any more", table)
}
