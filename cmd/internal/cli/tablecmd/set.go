package tablecmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// setCommand implements "postraft table set".
type setCommand struct {
	*app.App
	flags    *pflag.FlagSet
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

--max-entries and --expire-after delete entries. Unless the table is a cache, its --max-removal and --on-problem apply to that,
and "postraft undo --index" restores the entries and the previous limit.`,
		Example: `  postraft table set relay_recipients --max-removal 10% --max-staleness 1h
  postraft table set verify_cache --expire-after off`,
		Args:              app.ExactArgs(1),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	c.flags = cmd.Flags()
	c.settings.addTo(c.flags)
	app.AddDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, "let a new limit delete entries despite --max-removal and --on-problem refuse")
	return cmd
}

func (c *setCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if c.settings.change == (dict.SettingsChange{}) {
		return api.Errorf(api.Usage, "nothing to set").Advise("see: postraft table set --help")
	}
	undo := c.commandForPresentSettings(ctx, name)
	agent := c.ChangeClient(c.dryRun)
	if err := agent.AlterTable(ctx, &fsm.Set{Table: name, Change: c.settings.change}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.PrintDryRun(app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review})
	}
	if c.JSON {
		return c.PrintJSON(app.ChangeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.Review})
	}

	c.confirmSettings(ctx, agent, name, undo)
	table, err := agent.Table(ctx, name)
	if err != nil {
		return err
	}
	g := &screen.Grid{}
	g.Add("table", table.Name)
	addSettingRows(g, table)
	c.PrintGrid(g)
	return nil
}

// confirmSettings prints the confirmation for the change that a client has made. undo is the command that restores the settings.
func (c *setCommand) confirmSettings(ctx context.Context, writer *client.Client, name string, undo app.Suggestion) {
	if !c.ShowsConfirmations() {
		return
	}
	if !writer.Changed() {
		c.PrintConfirmation(app.Confirmationf("Nothing was changed, because %s already has those settings.", name))
		return
	}
	// If a new limit deletes entries, only "postraft undo" restores them. That command refuses other changes of settings.
	trial := c.DetailsClient()
	trial.DryRun = true
	if _, err := trial.UndoStep(ctx, writer.Index(), false); err == nil {
		undo = c.UndoByIndex(writer.Index())
	}
	c.PrintConfirmation(app.Confirmationf("Changed the settings of %s.", name).WithUndo(undo))
}

// commandForPresentSettings returns the command that gives the settings in the flags the values that they have now. It returns "" if
// nobody would see it, or if the table cannot be read, which the change itself then reports.
func (c *setCommand) commandForPresentSettings(ctx context.Context, name string) app.Suggestion {
	if !c.ShowsConfirmations() {
		return app.Suggestion{}
	}
	table, err := c.DetailsClient().Table(ctx, name)
	if err != nil {
		return app.Suggestion{}
	}
	const defaultMaxRemoval = 50
	settings := table.Settings
	values := map[string]string{
		"max-entries":    fmt.Sprint(settings.MaxEntries),
		"expire-after":   dict.FormatDuration(settings.ExpireAfter),
		"write-deadline": dict.FormatDuration(settings.WriteDeadline),
		"max-staleness":  dict.FormatDuration(settings.MaxStaleness),
		"max-removal":    fmt.Sprintf("%d%%", cmp.Or(settings.MaxRemoval, defaultMaxRemoval)),
		"on-problem":     string(cmp.Or(settings.OnProblem, dict.WarnOfProblems)),
	}
	command := c.Suggest("table set", name)
	c.flags.Visit(func(flag *pflag.Flag) {
		if value, isSetting := values[flag.Name]; isSetting {
			command = command.With("--"+flag.Name, value)
		}
	})
	return command
}
