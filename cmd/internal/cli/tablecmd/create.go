package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/fsm"
)

type createResult struct {
	Index   uint64   `json:"index"`
	Changed bool     `json:"changed"`
	Notices []string `json:"notices,omitempty"` // as in api.Review
}

type createCommand struct {
	*app.App
	tableType   string
	ifNotExists bool
	settings    settingFlags
}

func newCreateCommand(a *app.App) *cobra.Command {
	c := &createCommand{App: a}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an empty table",
		Long: `Creates an empty table. If Postfix already expects its recipients or domains in that table, it then rejects the mail that it has
deferred so far, and the command warns of that. Use "postraft table import" or "postraft table restore" for such a table instead.`,
		Example: `  postraft table create client_access --type cidr
  postraft table create verify_cache --max-entries 100000 --expire-after 31d`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	cmd.Flags().StringVar(&c.tableType, "type", dict.TypeHash, "`type` of the table: "+tableTypesHelp)
	cmd.Flags().BoolVar(&c.ifNotExists, "if-not-exists", false, "succeed if the table exists with this type, and leave its settings alone")
	c.settings.addTo(cmd.Flags())
	return cmd
}

func (c *createCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if err := dict.CheckTableName(name); err != nil {
		return err
	}
	if err := dict.CheckTableType(c.tableType); err != nil {
		return err
	}
	settings := dict.Settings{}.With(c.settings.change)
	if err := settings.Check(c.tableType); err != nil {
		return err
	}

	agent := c.Reviewed(c.Client())
	err := agent.ChangeTable(ctx, &fsm.Create{
		Table:        name,
		Type:         fsm.TableType(c.tableType),
		Settings:     settings,
		MustNotExist: !c.ifNotExists,
	})
	if err != nil {
		return err
	}
	result := createResult{Index: agent.Index(), Changed: agent.Changed(), Notices: c.Review.Notices}
	if !result.Changed {
		done := app.Confirmationf("Nothing was changed, because table %s already exists.", name)
		return c.PrintChange(done, result, "%s: exists already", name)
	}
	done := app.Confirmationf("Created table %s (%s in main.cf).", name, describe.PostfixName(name)).
		WithUndo(c.Suggest("table drop", name))
	// The notices come from the agent, so their commands lack the flags that select it.
	if flags := c.GivenAgentFlags(); flags != "" && len(result.Notices) > 0 && c.ShowsConfirmations() {
		c.PrintWarning("For this agent, add: " + flags)
	}
	return c.PrintChange(done, result, "%s: created; Postfix names it %s", name, describe.PostfixName(name))
}
