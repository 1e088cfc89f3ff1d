package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
	"postraft/ops/tables"
)

// historyCommand implements "postraft history".
type historyCommand struct {
	*app
	flags  *pflag.FlagSet
	noFold bool
	filter tables.Filter
}

func newHistoryCommand(a *app) *cobra.Command {
	c := &historyCommand{app: a}
	cmd := &cobra.Command{
		Use:   "history [TABLE [KEY]]",
		Short: "Show recent changes, or the versions of a table",
		Long: `With a table and a key, prints the changes of that key that are in this node's history.

With only a table, lists its previous versions: one for each import, restore, rename or drop. It also prints the index from
which every version is available. "postraft table restore" can restore all of these.

Without a table, or with --by, --since, --no-caches or --limit, lists changes, newest first.

The column WAY says how a change was made. On a terminal, a line below the list explains its values, and a changed list
of recipients shows who was added and removed.`,
		Example: `  postraft history --since 7d --no-caches
  postraft history virtual_alias info@example.com`,
		Args:              rangeArgs(0, 2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	c.flags = cmd.Flags()
	c.flags.StringVar(&c.filter.By, "by", "", "show only changes made by the token, user or node with this `name`")
	c.flags.Func("since", "show only changes within this `duration`, such as 7d", c.setSince)
	c.flags.BoolVar(&c.filter.NoCaches, "no-caches", false, "omit writes by Postfix, and removals by expire-after and max-entries")
	c.flags.UintVar(&c.filter.Limit, "limit", 0, "show at most this `number` of changes")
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
	if len(args) == 0 {
		return c.showChanges(ctx)
	}
	c.filter.Table = args[0]
	hasKey := len(args) > 1
	if hasKey {
		key, err := c.foldKey(ctx, c.filter.Table, args[1], c.noFold)
		if err != nil {
			return err
		}
		c.filter.Key = key
	}
	if slices.ContainsFunc([]string{"by", "since", "no-caches", "limit"}, c.flags.Changed) {
		return c.showChanges(ctx)
	}

	history, err := c.client().History(ctx, c.filter.Table, c.filter.Key)
	if err != nil {
		return err
	}
	if len(history.Events) == 0 && len(history.Versions) == 0 {
		if err := c.checkTableExists(ctx); err != nil {
			return err
		}
	}
	switch {
	case c.json:
		return c.printJSON(history)
	case hasKey:
		c.printEvents(history)
	default:
		c.printVersions(history)
		c.pointToEntryChanges(ctx)
	}
	return nil
}

// checkTableExists tells a mistyped name from a table without history. A dropped table has history,
// so it must only be called if there is none.
func (c *historyCommand) checkTableExists(ctx context.Context) error {
	_, err := c.client().Table(ctx, c.filter.Table)
	return asMissingTable(err)
}

// showChanges prints the changes that match the filter, newest first.
func (c *historyCommand) showChanges(ctx context.Context) error {
	changes, err := c.client().Changes(ctx, c.filter)
	if err != nil {
		return err
	}
	if len(changes) == 0 && c.filter.Table != "" {
		if err := c.checkTableExists(ctx); err != nil {
			return err
		}
	}
	if c.json {
		return c.printJSON(changes)
	}

	g := c.newChangeGrid("INDEX", "TIME", "CHANGE", "WAY", "NODE", "TABLE", "KEY")
	ways := map[string]bool{}
	for _, change := range changes {
		ways[change.Way.String()] = true
		c.addChange(g, change.OldItem(), change.NewItem(), change.Index, timeOrDash(change.Time), change.Op,
			textOrDash(change.Way.String()), formatAuthor(change.Node, change.Author()),
			change.Table, textOrDash(formatField(change.Key)))
	}
	c.printFittedGrid(g)
	c.explainWays(ways)
	return nil
}

// printEvents prints the changes of a key, and says if earlier ones may be missing.
func (c *historyCommand) printEvents(history tables.History) {
	g := c.newChangeGrid("INDEX", "TIME", "CHANGE", "WAY", "NODE")
	ways := map[string]bool{}
	for _, event := range history.Events {
		ways[event.Way.String()] = true
		c.addChange(g, event.OldItem(), event.NewItem(), event.Index, timeOrDash(event.Time), event.Op(),
			textOrDash(event.Way.String()), formatAuthor(event.Node, event.Author()))
	}
	c.printFittedGrid(g)
	c.explainWays(ways)

	if history.Begin == 0 {
		return
	}
	if len(history.Events) > 0 && history.Events[0].Index <= history.Begin {
		c.printf("changes of index %d and before may be missing", history.Begin)
	} else {
		c.printf("nothing is known of index %d and before", history.Begin)
	}
}

func (c *historyCommand) printVersions(history tables.History) {
	g := newGrid("VERSION", "ENTRIES", "UNTIL", "WAY", "NODE")
	ways := map[string]bool{}
	for _, version := range history.Versions {
		ways[version.Way] = true
		g.add(version.Version, version.Entries, timeOrDash(version.Until),
			textOrDash(version.Way), formatAuthor(version.Node, cmp.Or(version.Token, version.User)))
	}
	c.printFittedGrid(g)
	c.explainWays(ways)
	if len(history.Versions) == 0 {
		c.printf("table restore can return the table to any index from %d on", history.From)
		return
	}
	c.printWrappedf("table restore can bring these back, and what the table was at any index from %d on", history.From)
}

// pointToEntryChanges says where to find the latest change of the table, if that was to a single entry and so made no version.
// It writes to standard error, because scripts read the list of versions.
func (c *historyCommand) pointToEntryChanges(ctx context.Context) {
	latest, err := c.client().Changes(ctx, tables.Filter{Table: c.filter.Table, Limit: 1})
	if err != nil {
		return // The versions are the result, and are complete without this note.
	}
	if len(latest) == 0 || len(latest[0].Key) == 0 {
		return
	}
	printMessage(c.config.Stderr, fmt.Sprintf("postraft: changes of single entries, such as change %d, are not versions; "+
		"list them with: postraft history %s --limit 20", latest[0].Index, c.filter.Table))
}
