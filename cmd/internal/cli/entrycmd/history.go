package entrycmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

type historyCommand struct {
	*app.App
	noFold bool
	filter tables.Filter
}

// NewHistory returns the command "postraft history".
func NewHistory(a *app.App) *cobra.Command {
	c := &historyCommand{App: a}
	cmd := &cobra.Command{
		Use:   "history [TABLE [KEY]]",
		Short: "Show who has changed what, and when",
		Long: `Shows the recent changes of all tables, of one table, or of one key, as far as they are in this node's history.

On a terminal, it lists them newest first, with local times, and says how to undo a change or restore an earlier state. Without
--limit or --since, it shows the newest 20. The caches of Postfix are left out, unless you name one. A restore is shown
with the entries that it has changed.

In a pipe, there is one line for each changed entry, newest first, and no limit. The times are in UTC, and the column WAY
says how a change was made. The first column is the change number, for --index and --at-version. With TABLE and KEY, the
oldest change comes first.

With TABLE, --json prints the previous versions of that table, and the changes of KEY. With --by, --since, --no-caches or
--limit, both a pipe and --json always get the list of changes, newest first.`,
		Example: `  postraft history --since 7d --no-caches
  postraft history virtual_alias info@example.com`,
		Args:              app.RangeArgs(0, 2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	a.AddVerboseFlag(cmd, "every changed entry with its node and its whole values")
	addNoFoldFlag(cmd, &c.noFold)
	flags := cmd.Flags()
	flags.StringVar(&c.filter.By, "by", "", "show only changes made by the token, user or node with this `name`")
	flags.Func("since", "show only changes within this `duration`, such as 7d", c.setSince)
	flags.BoolVar(&c.filter.NoCaches, "no-caches", false, "omit writes by Postfix, and removals by expire-after and max-entries")
	flags.UintVar(&c.filter.Limit, "limit", 0, "show at most this `number` of changes")
	return cmd
}

func (c *historyCommand) setSince(text string) error {
	since, err := dict.ParseDuration(text)
	if err != nil {
		return err
	}
	c.filter.Since = since
	return nil
}

func (c *historyCommand) run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		c.filter.Table = args[0]
	}
	hasKey := len(args) > 1
	if hasKey {
		key, err := foldKey(ctx, c.App, c.filter.Table, args[1], c.noFold)
		if err != nil {
			return err
		}
		c.filter.Key = key
	}
	if len(args) > 0 && c.filter.Table == "" && !c.hasFilterFlags() {
		return api.Errorf(api.Usage, "the table name is empty")
	}
	if screen.IsTerminal(c.Stdout) && !c.JSON {
		return c.showOnTerminal(ctx)
	}
	if len(args) == 1 && !c.JSON {
		c.filter.ExpandRestores = true // A pipe gets the same changes of a table as a terminal.
		return c.showChanges(ctx)
	}
	if len(args) == 0 || c.hasFilterFlags() {
		return c.showChanges(ctx)
	}

	history, err := c.tableHistory(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(history)
	}
	c.printEvents(history)
	return nil
}

// showOnTerminal leaves out the caches of Postfix unless a table is named, because their writes would push all other changes off the screen.
// For the same reason, it lists only those tables of a restore that have changed.
func (c *historyCommand) showOnTerminal(ctx context.Context) error {
	c.filter.ExpandRestores = true
	var caches []string
	if c.filter.Table == "" {
		caches = postfixCaches(ctx, c.App)
		c.filter.Except = strings.Join(caches, ",")
	}
	show := c.showChanges
	if c.WantsShortForm() {
		show = c.showScreen
	}
	if err := show(ctx); err != nil {
		return err
	}
	if len(caches) > 0 {
		c.PrintWrappedf("The caches of Postfix are shown only if you name one: %s.", strings.Join(caches, ", "))
	}
	return nil
}

// postfixCaches returns the tables in which Postfix keeps its caches. If the agent cannot tell, there are none, so that nothing is hidden.
func postfixCaches(ctx context.Context, a *app.App) []string {
	purposes, err := a.DetailsClient().Purposes(ctx)
	if err != nil {
		return nil
	}
	var caches []string
	for _, purpose := range purposes {
		if purpose.IsCache {
			caches = append(caches, purpose.Table)
		}
	}
	return caches
}

func (c *historyCommand) hasFilterFlags() bool {
	return slices.ContainsFunc([]string{"by", "since", "no-caches", "limit"}, c.FlagGiven)
}

// tableHistory returns the versions of the table, and the changes of the key if there is one.
func (c *historyCommand) tableHistory(ctx context.Context) (tables.History, error) {
	history, err := c.Client().History(ctx, c.filter.Table, c.filter.Key)
	if err != nil {
		return tables.History{}, err
	}
	if len(history.Events) == 0 && len(history.Versions) == 0 {
		return history, c.checkTableExists(ctx)
	}
	return history, nil
}

// checkTableExists tells a mistyped name from a table without history. A dropped table has history,
// so it must only be called if there is none.
func (c *historyCommand) checkTableExists(ctx context.Context) error {
	_, err := c.Client().Table(ctx, c.filter.Table)
	return cmderr.AsMissingTable(err)
}

// showChanges prints the changes that match the filter, newest first.
func (c *historyCommand) showChanges(ctx context.Context) error {
	changes, err := c.Client().Changes(ctx, c.filter)
	if err != nil {
		return err
	}
	if len(changes) == 0 && c.filter.Table != "" {
		if err := c.checkTableIsKnown(ctx); err != nil {
			return err
		}
	}
	if c.JSON {
		return c.PrintJSON(changes)
	}

	g := screen.NewGrid("INDEX", "TIME", "CHANGE", "WAY", "NODE", "TABLE", "KEY", "BEFORE", "AFTER")
	for _, change := range changes {
		g.Add(change.Index, screen.TimeOrDash(change.Time), change.Op,
			screen.TextOrDash(change.Way.String()), describe.Author(change.Node, change.Author()),
			change.Table, screen.TextOrDash(screen.FormatField(change.Key)), describe.ItemOrDash(change.OldItem()), describe.ItemOrDash(change.NewItem()))
	}
	c.PrintFittedGrid(g)
	return nil
}

// printEvents prints the changes of a key, and says if earlier ones may be missing.
func (c *historyCommand) printEvents(history tables.History) {
	g := screen.NewGrid("INDEX", "TIME", "CHANGE", "WAY", "NODE", "BEFORE", "AFTER")
	for _, event := range history.Events {
		g.Add(event.Index, screen.TimeOrDash(event.Time), event.Op(),
			screen.TextOrDash(event.Way.String()), describe.Author(event.Node, event.Author()),
			describe.ItemOrDash(event.OldItem()), describe.ItemOrDash(event.NewItem()))
	}
	c.PrintFittedGrid(g)

	if history.Begin == 0 {
		return
	}
	if len(history.Events) > 0 && history.Events[0].Index <= history.Begin {
		c.Printf("changes of index %d and before may be missing", history.Begin)
	} else {
		c.Printf("nothing is known of index %d and before", history.Begin)
	}
}
