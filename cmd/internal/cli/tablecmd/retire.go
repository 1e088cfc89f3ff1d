package tablecmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
	"postraft/ops/client"
)

// inUseHelp describes confirmUnused.
const inUseHelp = `On a terminal, the command asks for confirmation if the configuration of a relay names the table, or if Postfix has looked
it up within the last day. It names the relays with such lookups. An agent only knows of lookups since it started.`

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

// confirmUnused asks for confirmation if Postfix has recently used a table, or is configured to. Scripts only get a warning.
func (c *dropOrRenameCommand) confirmUnused(ctx context.Context, agent *client.Client, table string) error {
	uses, err := agent.TableUses(ctx, table)
	if err != nil {
		return err
	}

	warning := describe.Uses(table, uses)
	mayAsk := !c.yes && !c.dryRun && c.IsInteractive()
	if mayAsk && len(uses.Uses) > 0 {
		return c.Confirm(warning + ". Continue?")
	}
	if warning != "" {
		c.Warnf("%s", warning)
	}
	if mayAsk {
		return c.confirmNotConfigured(ctx, agent, table)
	}
	return nil
}

// confirmNotConfigured asks for confirmation if the configuration of a relay names a table. The lookups alone do not show that on a relay
// that is idle or down, or whose agent has just started.
func (c *dropOrRenameCommand) confirmNotConfigured(ctx context.Context, agent *client.Client, table string) error {
	// A table that does not exist is not listed, so the command reports that without a question.
	purposes, err := agent.Purposes(ctx)
	if err != nil {
		return err
	}
	for _, purpose := range purposes {
		if purpose.Table == table && len(purpose.UsedBy) > 0 {
			return c.Confirm(describeConfiguredUse(purpose) + " Continue?")
		}
	}
	return nil
}

// describeConfiguredUse says where the relays name a table, and what happens without it.
func describeConfiguredUse(purpose api.TablePurpose) string {
	consequence := "Postfix defers the mail that needs a missing table."
	if purpose.IsCache {
		consequence = "Postfix creates this cache again, empty and with the default limits."
	}
	relays := cmp.Or(strings.Join(purpose.Relays, ", "), "a relay") // An agent of an earlier release does not name them.
	return fmt.Sprintf("The configuration of %s names table %s, in %s. %s", relays, purpose.Table, strings.Join(purpose.UsedBy, ", "), consequence)
}
