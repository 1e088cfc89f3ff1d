package cli

import (
	"bufio"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/dict/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// findCommand implements "postraft find".
type findCommand struct {
	*app
	tables []string
	long   bool
}

func newFindCommand(a *app) *cobra.Command {
	c := &findCommand{app: a}
	cmd := &cobra.Command{
		Use:   "find TEXT",
		Short: "Search the keys, values and notes of all tables",
		Long: `Prints all entries whose key, value or note contains TEXT, ignoring case. That includes a permanent value that a temporary one
hides. Exits 1 if there are none.`,
		Example: "  postraft find alice@example.com",
		Args:    exactArgs(1),
		RunE:    a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	cmd.Flags().StringArrayVar(&c.tables, "table", nil, "search only the table with this `name` (repeatable)")
	addLongFlag(cmd, &c.long)
	return cmd
}

func (c *findCommand) run(ctx context.Context, args []string) error {
	printer := newListPrinter(c.app, c.writeHit)
	err := c.client().Find(ctx, args[0], c.tables, printer.print)
	if err := printer.finish(err); err != nil {
		return err
	}
	if printer.count == 0 {
		c.tell(fmt.Sprintf("No entry contains %q.", args[0]), "")
		return errNotFound
	}
	return nil
}

// writeHit writes the name of the table, a tab, and the entry.
func (c *findCommand) writeHit(out *bufio.Writer, hit tables.Hit) {
	out.WriteString(hit.Table + "\t")
	entryWriter(c.long)(out, hit.Entry)
}

// replaceCommand implements "postraft replace".
type replaceCommand struct {
	*app
	request tables.Replacement
}

// A replaceResult is the JSON result of "postraft replace".
type replaceResult struct {
	tables.Replaced
	api.Review
}

func newReplaceCommand(a *app) *cobra.Command {
	c := &replaceCommand{app: a}
	cmd := &cobra.Command{
		Use:   "replace OLD NEW|--remove",
		Short: "Replace or remove a recipient in all aliases",
		Long: `Atomically replaces or removes the recipient OLD in the values of all hash tables. Keys are not changed. Exits 1 if there is
nothing to change.

Access actions, transports, pattern tables and caches are skipped. So is a table that is imported from a watched file or
synchronized from a source, unless --table names it.

Without --force, the command is refused if an alias would have no recipient left, or if it would change a table that is
synchronized from a source.`,
		Example: `  postraft replace alice@example.com bob@example.com --dry-run
  postraft replace alice@example.com --remove`,
		Args: c.checkArgs,
		RunE: a.runE(c.run),
	}
	a.addWaitAllFlag(cmd)
	addDryRunFlag(cmd, &c.request.DryRun)
	cmd.Flags().BoolVar(&c.request.Remove, "remove", false, "remove the recipient OLD instead of replacing it")
	cmd.Flags().StringArrayVar(&c.request.Tables, "table", nil, "change only the table with this `name` (repeatable)")
	cmd.Flags().BoolVar(&c.request.Force, "force", false,
		"delete aliases that would have no recipient left, override --on-problem refuse, "+
			"and change a --table that is synchronized from a source")
	return cmd
}

func (c *replaceCommand) checkArgs(_ *cobra.Command, args []string) error {
	wanted := 2
	if c.request.Remove {
		wanted = 1
	}
	if len(args) != wanted {
		return &usageError{text: "want OLD NEW, or OLD --remove", cause: "give the old and the new address, or the old one and --remove"}
	}
	return nil
}

func (c *replaceCommand) run(ctx context.Context, args []string) error {
	c.request.Old = args[0]
	if !c.request.Remove {
		c.request.New = args[1]
	}
	result, err := c.reviewed(c.client()).Replace(ctx, c.request)
	if err != nil {
		return err
	}
	if c.json {
		if err := c.printJSON(replaceResult{Replaced: result, Review: c.review}); err != nil {
			return err
		}
	} else {
		c.printText(result)
		c.writePreviewRoutes(resultWriter(c.config.Stderr))
	}

	if result.Refused != "" {
		// A dry run fails in the same way as the real run would.
		return &tables.Refusal{Reason: tables.ErrEmptyAlias, Text: result.Refused}
	}
	c.warnOfRefusal()
	if len(result.Changes) == 0 {
		return api.Errorf(api.NotFound, "there is no entry to change").Advise("search for the address with: postraft find")
	}
	return c.waitAllIfRequested(ctx, result.Index)
}

// printText prints each change, the tables that were skipped, and a summary.
func (c *replaceCommand) printText(result tables.Replaced) {
	for _, change := range result.Changes {
		after := formatLastField([]byte(change.Value))
		if after == "" {
			after = "(deleted)"
		}
		c.printf("%s\t%s\t%s -> %s", change.Table, formatField([]byte(change.Key)), formatLastField([]byte(change.Old)), after)
	}
	for _, skipped := range result.Skipped {
		c.printf("skipped %s of table %s: %s", plural.Count(skipped.Entries, "entry", "entries"), skipped.Table, skipped.Why)
	}

	if result.Refused != "" || len(result.Changes) == 0 {
		return
	}
	count := plural.Count(len(result.Changes), "entry", "entries")
	if result.DryRun {
		c.printf("%s would change", count)
		return
	}
	c.printConfirmation(confirmationf("Changed %s.", count).withUndo(undoByIndex(result.Index)))
	if !c.confirmationSuffices() {
		c.printf("%s changed; take it back with: postraft undo --index %d", count, result.Index)
	}
}
