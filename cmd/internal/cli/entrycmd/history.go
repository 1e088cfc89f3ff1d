package entrycmd

import (
	"cmp"
	"context"
	"fmt"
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

In a pipe or with --json, the times are in UTC, and the column WAY says how a change was made. The list then depends on
the arguments:
  - Without arguments, it has one line for each changed entry, newest first.
  - With TABLE, it has the previous versions of that table: one for each
    import, restore, rename or drop.
  - With TABLE and KEY, it has the changes of that entry, oldest first.

The flags --by, --since, --no-caches and --limit always select the first form.`,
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
	if len(args) == 0 || c.hasFilterFlags() {
		return c.showChanges(ctx)
	}

	history, err := c.tableHistory(ctx)
	if err != nil {
		return err
	}
	switch {
	case c.JSON:
		return c.PrintJSON(history)
	case hasKey:
		c.printEvents(history)
	default:
		c.printVersions(history)
		c.pointToEntryChanges(ctx)
	}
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
		if err := c.checkTableExists(ctx); err != nil {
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

func (c *historyCommand) printVersions(history tables.History) {
	g := screen.NewGrid("VERSION", "ENTRIES", "UNTIL", "WAY", "NODE")
	for _, version := range history.Versions {
		g.Add(version.Version, version.Entries, screen.TimeOrDash(version.Until),
			screen.TextOrDash(version.Way), describe.Author(version.Node, cmp.Or(version.Token, version.User)))
	}
	c.PrintFittedGrid(g)
	if len(history.Versions) == 0 {
		c.Printf("table restore can return the table to any index from %d on", history.From)
		return
	}
	c.PrintWrappedf("table restore can bring these back, and what the table was at any index from %d on", history.From)
}

// pointToEntryChanges says where to find the latest change of the table, if that was to a single entry and so made no version.
// It writes to standard error, because scripts read the list of versions.
func (c *historyCommand) pointToEntryChanges(ctx context.Context) {
	latest, err := c.Client().Changes(ctx, tables.Filter{Table: c.filter.Table, Limit: 1})
	if err != nil {
		return // The versions are the result, and are complete without this note.
	}
	if len(latest) == 0 || len(latest[0].Key) == 0 {
		return
	}
	screen.PrintMessage(c.Stderr, fmt.Sprintf("postraft: changes of single entries, such as change %d, are not versions; "+
		"list them with: %s", latest[0].Index, c.Suggest("history", c.filter.Table).With("--limit", "20")))
}
