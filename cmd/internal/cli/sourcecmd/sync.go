package sourcecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/tables"
)

type syncCommand struct {
	*app.App
	options tables.ImportOptions
}

func newSyncCommand(a *app.App) *cobra.Command {
	c := &syncCommand{App: a}
	cmd := &cobra.Command{
		Use:   "sync TABLE",
		Short: "Synchronize a table from its source now",
		Long: `Makes the node that reads the source of a table do so now, and imports the result as "table import" does. It works on
every node.`,
		Example:           "  postraft source sync virtual_alias --dry-run",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	app.AddDryRunFlag(cmd, &c.options.DryRun)
	cmd.Flags().BoolVar(&c.options.Force, "force", false,
		"synchronize despite the table's --max-removal and --on-problem refuse, empty keys or values, or keys that look like rules; "+
			"also delete the entries that are held because the database may lag, and do not warn of the deletions")
	return cmd
}

func (c *syncCommand) run(ctx context.Context, args []string) error {
	bar := c.StartProgress("reading", screen.UnknownTotal, screen.CountItems)
	var rowsShown int64
	showRows := func(rows int64) {
		bar.Add(int(rows - rowsShown))
		rowsShown = rows
	}
	result, err := c.Reviewed(c.Client()).SyncSource(ctx, args[0], c.options, showRows)
	bar.Finish()
	if err != nil {
		return err
	}
	return c.PrintSync(result)
}
