package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

func newRenameCommand(a *app.App) *cobra.Command {
	c := &dropOrRenameCommand{App: a}
	cmd := &cobra.Command{
		Use:   "rename OLD NEW",
		Short: "Rename a table",
		Long: `Renames a table atomically on all nodes, keeping its entries, settings and history. The new name must be unused.
Lookups under the old name then return a temporary error, so Postfix defers mail until main.cf and postraft.cf are updated.

` + inUseHelp,
		Example:           "  postraft table rename virtual virtual_alias",
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.runRename),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *dropOrRenameCommand) runRename(ctx context.Context, args []string) error {
	oldName, newName := args[0], args[1]
	if err := dict.CheckTableName(newName); err != nil {
		return err
	}
	agent := c.ChangeClient(c.dryRun)
	if err := c.confirmUnused(ctx, agent, oldName); err != nil {
		return err
	}
	if err := agent.AlterTable(ctx, &fsm.Rename{Table: oldName, To: newName}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.printDryRun(agent, "This would rename the table "+oldName+" to "+newName+".", api.Preview{})
	}
	result := app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review}
	done := app.Confirmationf("Renamed table %s to %s (%s in main.cf).", oldName, newName, describe.PostfixName(newName)).
		WithUndo(c.Suggest("table rename", newName, oldName))
	return c.PrintChange(done, result, "%s: renamed; Postfix names it %s", oldName, describe.PostfixName(newName))
}
