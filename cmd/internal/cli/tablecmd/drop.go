package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
)

func newDropCommand(a *app.App) *cobra.Command {
	c := &retireCommand{App: a}
	cmd := &cobra.Command{
		Use:   "drop NAME",
		Short: "Delete a table and all its entries",
		Long: `Deletes a table and all its entries. Lookups in it then return a temporary error, so Postfix defers mail.

` + inUseHelp,
		Example:           "  postraft table drop old_aliases",
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.runDrop),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *retireCommand) runDrop(ctx context.Context, args []string) error {
	name := args[0]
	agent := c.ChangeClient(c.dryRun)
	if err := c.confirmUnused(ctx, agent, name); err != nil {
		return err
	}
	if err := agent.AlterTable(ctx, &fsm.Drop{Table: name}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.PrintDryRun(app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review})
	}
	if c.JSON {
		return c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review})
	}

	// The version to restore must come from the history. The index of the reply may already include
	// later changes, at which the table no longer existed.
	done := app.Confirmationf("Dropped table %s.", name)
	history, err := agent.History(ctx, name, nil)
	if err != nil || len(history.Versions) == 0 {
		return c.PrintChange(done, nil, "%s: dropped", name)
	}
	version := history.Versions[len(history.Versions)-1].Version
	c.PrintConfirmation(done.WithUndo(c.RestoreByVersion(name, version)))
	if !c.ConfirmationSuffices() {
		c.PrintDropped(name, version)
	}
	return nil
}
