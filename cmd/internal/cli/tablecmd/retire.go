package tablecmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
	"postraft/ops/client"
)

// inUseHelp describes confirmUnused.
const inUseHelp = `If Postfix has looked up the table on any relay within the last day, the command names those relays, and on a terminal
asks for confirmation. An agent only knows of lookups since it started.`

// dropOrRenameCommand implements "postraft table drop" and "postraft table rename". After either, lookups
// under the table's name fail.
type dropOrRenameCommand struct {
	*app.App
	yes    bool
	dryRun bool
	force  bool
}

func (c *dropOrRenameCommand) addFlags(cmd *cobra.Command) {
	app.AddYesFlag(cmd, &c.yes)
	app.AddDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, app.ForceProblemsHelp+", or if the table has a watched file; this does not replace --yes")
}

// printDryRun prints the result of a dry run. A person gets the sentence and the details instead of the agent's preview. That shows who
// would lose mail if the table were empty, whereas Postfix defers the mail while it is missing, as the warnings of the review say.
func (c *dropOrRenameCommand) printDryRun(agent *client.Client, sentence string, details api.Preview) error {
	if !c.PreviewsForPerson() {
		return c.PrintDryRun(app.ChangeResult{Changed: agent.Changed(), DryRun: true, Review: c.Review})
	}
	describe.PrintPreview(c.Screen, []string{sentence}, details)
	return nil
}

// confirmUnused asks for confirmation if Postfix has recently used a table. Scripts only get a warning.
func (c *dropOrRenameCommand) confirmUnused(ctx context.Context, agent *client.Client, table string) error {
	uses, err := agent.TableUses(ctx, table)
	if err != nil {
		return err
	}

	warning := describe.Uses(table, uses)
	if len(uses.Uses) > 0 && !c.yes && !c.dryRun && c.IsInteractive() {
		return c.Confirm(warning + ". Continue?")
	}
	if warning != "" {
		c.Warnf("%s", warning)
	}
	return nil
}
