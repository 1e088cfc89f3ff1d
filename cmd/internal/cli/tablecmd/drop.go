package tablecmd

// This file implements "postraft table drop". The history keeps the last version of a dropped table, so the command also says how to
// restore that.

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

func newDropCommand(a *app.App) *cobra.Command {
	c := &dropOrRenameCommand{App: a}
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

func (c *dropOrRenameCommand) runDrop(ctx context.Context, args []string) error {
	name := args[0]
	agent := c.ChangeClient(c.dryRun)
	if err := c.confirmUnused(ctx, agent, name); err != nil {
		return err
	}
	if err := agent.AlterTable(ctx, &fsm.Drop{Table: name}, c.force); err != nil {
		return err
	}

	// The client has stored the agent's findings about the change in c.Review, such as its effect on mail.
	if c.dryRun {
		deleted := api.Preview{Entries: c.Preview().Entries, MoreEntries: c.Preview().MoreEntries}
		return c.printDryRun(agent, "This would drop the table "+name+".", deleted)
	}
	if c.JSON {
		return c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review})
	}
	return c.reportDrop(ctx, agent, name)
}

// reportDrop prints a confirmation for a person on standard error, and a line for a script on standard output. If both go to a terminal,
// the confirmation suffices.
func (c *dropOrRenameCommand) reportDrop(ctx context.Context, agent *client.Client, name string) error {
	done := app.Confirmationf("Dropped table %s.", name)
	version, isKnown := versionBeforeDrop(ctx, agent, name)
	if !isKnown {
		return c.PrintChange(done, nil, "%s: dropped", name)
	}
	c.PrintConfirmation(done.WithUndo(c.RestoreByVersion(name, version)))
	if !c.ConfirmationSuffices() {
		c.PrintDropped(name, version)
	}
	return nil
}

// versionBeforeDrop returns the last version of a dropped table. That must come from the history, because the raft index in the reply to
// the drop may already include later changes.
func versionBeforeDrop(ctx context.Context, agent *client.Client, name string) (version uint64, isKnown bool) {
	history, err := agent.History(ctx, name, nil)
	if err != nil || len(history.Versions) == 0 {
		return 0, false // The table has been dropped, so the command must not fail for lack of a hint.
	}
	return history.Versions[len(history.Versions)-1].Version, true
}
