package entrycmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/client"
)

// writeCommand implements "postraft put" and "postraft delete", which share most flags.
type writeCommand struct {
	*app.App
	noFold bool
	force  bool
	dryRun bool

	members       []string         // to add to the alias, or to remove from it
	details       api.EntryDetails // of put
	onlyTemporary bool             // of delete
}

func (c *writeCommand) addFlags(cmd *cobra.Command) {
	c.AddWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	app.AddDryRunFlag(cmd, &c.dryRun)
	app.AddOverrideSourceFlag(cmd, &c.force)
}

// finish reports a successful write. A script without --json gets no output.
func (c *writeCommand) finish(ctx context.Context, agent *client.Client, table string, key []byte) error {
	if c.dryRun {
		return c.PrintDryRun(app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review})
	}
	if len(c.members) > 0 && !agent.Changed() && c.ShowsConfirmations() {
		c.PrintConfirmation(app.Confirmationf("Nothing was changed, because %s already has those members.", screen.FormatField(key)))
		return c.WaitAllIfRequested(ctx, agent.Index())
	}
	event := c.printEntryConfirmation(ctx, agent, table, key)
	hasReplacedValue := event.New != nil && len(c.members) == 0 && !c.onlyTemporary
	if hasReplacedValue && dropsMembers(string(event.Old), string(event.New)) {
		c.Tell("To add a recipient and keep the others, use --member.", "")
	}
	if c.JSON {
		if err := c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review}); err != nil {
			return err
		}
	}
	return c.WaitAllIfRequested(ctx, agent.Index())
}
