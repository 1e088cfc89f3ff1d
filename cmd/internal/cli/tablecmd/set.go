package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

type setCommand struct {
	*app.App
	settings settingFlags
	dryRun   bool
	force    bool
}

func newSetCommand(a *app.App) *cobra.Command {
	c := &setCommand{App: a}
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change the settings of a table",
		Long: `Changes the given settings of a table on all nodes. The value "off" clears a duration or --max-entries; to lift
--max-removal, set it to 100%. When --expire-after is set, existing entries count as written at that moment.
"postraft table info" shows the current settings.

Without --max-removal, an import may delete half of the entries. A file that "adopt --watch" publishes may delete more, unless
it loses 100 recipients or domains. A source that Postfix uses only in an outage has no default limit. A --max-removal that you
set limits those too, and cannot be unset.

--max-entries and --expire-after delete entries. Unless the table is a cache, its --max-removal and --on-problem apply to that,
and "postraft undo --index" restores the entries and the previous limit.`,
		Example: `  postraft table set relay_recipients --max-removal 10% --max-staleness 1h
  postraft table set verify_cache --expire-after off`,
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	c.settings.addTo(cmd.Flags())
	app.AddDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, "let a new limit delete entries despite --max-removal and --on-problem refuse")
	return cmd
}

func (c *setCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if c.settings.change == (dict.SettingsChange{}) {
		return api.Errorf(api.Usage, "nothing to set").Advise("see: postraft table set --help")
	}
	before, isKnown := c.tableForUndo(ctx, name)
	agent := c.ChangeClient(c.dryRun)
	if err := agent.AlterTable(ctx, &fsm.Set{Table: name, Change: c.settings.change}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		result := app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review}
		if !result.Changed {
			return c.PrintDryRun(result, "The table "+name+" already has those settings.")
		}
		return c.PrintDryRun(result, "This would change the settings of "+name+".")
	}
	if c.JSON {
		return c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review})
	}

	// The change is saved, so it is confirmed even if the new settings cannot be shown.
	table, err := agent.Table(ctx, name)
	if err == nil {
		g := &screen.Grid{}
		g.Add("table", table.Name)
		addSettingRows(g, table)
		c.PrintGrid(g)
	}
	switch {
	case !agent.Changed():
		c.PrintConfirmation(app.Confirmationf("Nothing was changed, because %s already has those settings.", name))
	case isKnown:
		c.confirmChange(ctx, before, agent.Index())
	default:
		c.PrintConfirmation(app.Confirmationf("Changed the settings of %s.", name))
	}
	return err
}
