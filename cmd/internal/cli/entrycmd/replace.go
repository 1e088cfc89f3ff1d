package entrycmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

type replaceCommand struct {
	*app.App
	request tables.Replacement
}

type replaceResult struct {
	tables.Replaced
	api.Review
}

// NewReplace returns the command "postraft replace".
func NewReplace(a *app.App) *cobra.Command {
	c := &replaceCommand{App: a}
	cmd := &cobra.Command{
		Use:   "replace OLD NEW|--remove",
		Short: "Replace or remove a recipient in all aliases",
		Long: `Atomically replaces or removes the recipient OLD in the values of all hash tables. Keys are not changed. Exits 1 if there is
nothing to change.

Access actions, transports, pattern tables and caches are skipped. So is a table that is imported from a watched file or
synchronized from a source, unless --table names it. Without --table or --remove, tables that serve only sender logins or the
rewriting of senders are skipped too, so that NEW does not gain the right to send as OLD.

Without --force, the command is refused if an alias would have no recipient left, or if it would change a table that has a
source or a watched file.`,
		Example: `  postraft replace alice@example.com bob@example.com --dry-run
  postraft replace alice@example.com --remove`,
		Args: c.checkArgs,
		RunE: a.RunE(c.run),
	}
	a.AddWaitAllFlag(cmd)
	app.AddDryRunFlag(cmd, &c.request.DryRun)
	cmd.Flags().BoolVar(&c.request.Remove, "remove", false, "remove the recipient OLD instead of replacing it")
	cmd.Flags().StringArrayVar(&c.request.Tables, "table", nil, "change only the table with this `name` (repeatable)")
	cmd.Flags().BoolVar(&c.request.Force, "force", false,
		"delete aliases that would have no recipient left, override --on-problem refuse, "+
			"and change a --table that has a source or a watched file")
	return cmd
}

func (c *replaceCommand) checkArgs(_ *cobra.Command, args []string) error {
	wanted := 2
	if c.request.Remove {
		wanted = 1
	}
	if len(args) != wanted {
		return &cmderr.Usage{Text: "want OLD NEW, or OLD --remove", Cause: "give the old and the new address, or the old one and --remove"}
	}
	return nil
}

func (c *replaceCommand) run(ctx context.Context, args []string) error {
	c.request.Old = args[0]
	if !c.request.Remove {
		c.request.New = args[1]
	}
	result, err := c.Reviewed(c.Client()).Replace(ctx, c.request)
	if err != nil {
		return c.withHandover(ctx, err)
	}
	switch {
	case c.JSON:
		if err := c.PrintJSON(replaceResult{Replaced: result, Review: c.Review}); err != nil {
			return err
		}
	case result.DryRun && len(result.Changes) > 0 && c.PreviewsForPerson():
		c.printPreview(result)
	default:
		c.printText(ctx, result)
		c.WritePreviewRoutes(screen.ResultWriter(c.Stderr))
	}

	if result.Refused != "" {
		// A dry run fails in the same way as the real run would.
		return c.withHandover(ctx, &opresult.Refusal{Reason: opresult.ErrEmptyAlias, Text: result.Refused})
	}
	if len(result.Changes) == 0 {
		return api.Errorf(api.NotFound, "there is no entry to change").
			Advise("search for the address with: %s", c.Suggest("find", c.request.Old))
	}
	return c.WaitAllIfRequested(ctx, result.Index)
}

// printPreview prints a dry run for a person. It takes the entries from the result, which has all of them.
func (c *replaceCommand) printPreview(result tables.Replaced) {
	preview := c.Preview()
	preview.Entries = nil
	preview.MoreEntries = 0
	preview.MoreDeletions = nil
	for _, change := range result.Changes {
		entry := api.EntryChange{
			Key:        change.Key,
			KeyBase64:  change.KeyBase64,
			Old:        &change.Old,
			OldExpires: change.Expires,
			NewExpires: change.Expires,
		}
		if change.Value != "" {
			entry.New = &change.Value
		}
		preview.Entries = append(preview.Entries, api.PreviewEntry{Table: change.Table, EntryChange: entry})
	}
	describe.PrintPreview(c.Screen, nil, preview)
	for _, skipped := range result.Skipped {
		c.PrintWrappedf("This would skip %s of %s: %s.", plural.Count(skipped.Entries, "entry", "entries"), skipped.Table, skipped.Why)
	}
	c.adviseOnSenderTables(result.Skipped)
}

// adviseOnSenderTables prints the command for the tables that were skipped because they only decide who sends as whom.
func (c *replaceCommand) adviseOnSenderTables(skipped []tables.Skipped) {
	var flags []string
	for _, table := range skipped {
		if table.OnlyForSenders {
			flags = append(flags, "--table", table.Table)
		}
	}
	if len(flags) == 0 {
		return
	}
	if c.request.DryRun {
		flags = append(flags, "--dry-run")
	}
	command := c.Suggest("replace", c.request.Old, c.request.New).With(flags...)
	c.PrintSteps("", "if the new address is to take the place of the old one as a sender too, run: "+command.String())
}

func (c *replaceCommand) printText(ctx context.Context, result tables.Replaced) {
	for _, change := range result.Changes {
		after := screen.FormatLastField([]byte(change.Value))
		if after == "" {
			after = "(deleted)"
		}
		c.Printf("%s\t%s\t%s -> %s", change.Table, screen.FormatField([]byte(change.Key)), screen.FormatLastField([]byte(change.Old)), after)
	}
	for _, skipped := range result.Skipped {
		c.Printf("skipped %s of table %s: %s", plural.Count(skipped.Entries, "entry", "entries"), skipped.Table, skipped.Why)
	}
	c.adviseOnSenderTables(result.Skipped)

	if result.Refused != "" || len(result.Changes) == 0 {
		return
	}
	count := plural.Count(len(result.Changes), "entry", "entries")
	if result.DryRun {
		c.Printf("%s would change", count)
		return
	}
	undo := c.UndoByIndex(result.Index)
	if c.request.Force {
		undo = undo.With(c.UndoFlags(ctx, c.request.Tables...)...)
	}
	c.PrintConfirmation(app.Confirmationf("Changed %s.", count).WithUndo(undo))
	if !c.ConfirmationSuffices() {
		c.Printf("%s changed; take it back with: %s", count, undo)
	}
}
