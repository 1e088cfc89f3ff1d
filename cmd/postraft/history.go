package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/ops/tables"
)

func (a *app) historyCmd() *cobra.Command {
	var exact bool
	var filter tables.Filter
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "history [TABLE [KEY]]",
		Short: "Print the changes of all tables or of a key, or the versions of a table",
		Long: `Prints the changes of a key that this node remembers. Without a key it lists the former versions of the table, one for
each time that it was imported, restored, renamed or dropped, and names the index from which on every version is known.
"postraft table restore" can bring all these back.

Without a table, or with --by, --since, --no-caches or --limit, it lists changes, newest first.`,
		Args:              argCount(0, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			var key []byte
			if len(args) > 1 {
				var err error
				if key, err = a.fold(ctx, args[0], args[1], exact); err != nil {
					return err
				}
			}
			if len(args) > 0 {
				filter.Table, filter.Key = args[0], key
			}
			if len(args) == 0 || slices.ContainsFunc([]string{"by", "since", "no-caches", "limit"}, cmd.Flags().Changed) {
				return a.printChanges(ctx, filter)
			}
			list, err := a.client().History(ctx, args[0], key)
			if err != nil {
				return err
			}
			if len(list.Events)+len(list.Versions) == 0 { // fail if the table does not exist and was not dropped lately
				if _, err := a.client().Table(ctx, args[0]); err != nil {
					return err
				}
			}
			switch {
			case a.json:
				return printJSON(a.out, list)
			case len(args) > 1:
				return a.printEvents(list)
			}
			return a.printVersions(list)
		}),
	}
	cmd.Flags().StringVar(&filter.By, "by", "", "only changes made with the token or on the node of this `name`")
	cmd.Flags().Func("since", "only changes within this `duration`, such as 7d", func(text string) (err error) {
		filter.Since, err = dict.ParseDuration(text)
		return err
	})
	cmd.Flags().BoolVar(&filter.NoCaches, "no-caches", false, "leave out what Postfix wrote and what expired")
	cmd.Flags().UintVar(&filter.Limit, "limit", 0, "only this `number` of the newest changes")
	foldFlag(cmd, &exact)
	return a.withLocal(cmd)
}

func (a *app) printChanges(ctx context.Context, filter tables.Filter) error {
	list, err := a.client().Changes(ctx, filter)
	if err == nil && len(list) == 0 && filter.Table != "" { // fail if the table does not exist
		_, err = a.client().Table(ctx, filter.Table)
	}
	if err != nil {
		return err
	}
	if a.json {
		return printJSON(a.out, list)
	}
	rows := [][]any{{"INDEX", "TIME", "CHANGE", "WAY", "NODE", "TABLE", "KEY", "BEFORE", "AFTER"}}
	for _, r := range list {
		rows = append(rows, []any{r.Index, timeOrDash(r.Time), r.Op, cmp.Or(r.Way.String(), "-"), madeBy(r.Node, r.Token), r.Table,
			cmp.Or(field(r.Key), "-"), valueOrDash(r.Old), valueOrDash(r.New)})
	}
	return columns(a.out, rows)
}

func (a *app) printEvents(list tables.History) error {
	rows := [][]any{{"INDEX", "TIME", "CHANGE", "WAY", "NODE", "BEFORE", "AFTER"}}
	for _, e := range list.Events {
		way, node := cmp.Or(e.Way.String(), "-"), madeBy(e.Node, e.Token)
		before, after := valueOrDash(e.Old), valueOrDash(e.New)
		rows = append(rows, []any{e.Index, timeOrDash(e.Time), e.Op(), way, node, before, after})
	}
	if err := columns(a.out, rows); err != nil || list.Begin == 0 {
		return err
	}
	if len(list.Events) > 0 && list.Events[0].Index <= list.Begin {
		return a.say("changes of index %d and before may be missing", list.Begin)
	}
	return a.say("nothing is known of index %d and before", list.Begin)
}

func (a *app) printVersions(list tables.History) error {
	rows := [][]any{{"VERSION", "ENTRIES", "UNTIL", "WAY", "NODE"}}
	for _, v := range list.Versions {
		rows = append(rows, []any{v.Version, v.Entries, timeOrDash(v.Until), cmp.Or(v.Way, "-"), madeBy(v.Node, v.Token)})
	}
	if err := columns(a.out, rows); err != nil {
		return err
	}
	return a.say("table restore can bring these back, and what the table was at any index from %d on", list.From)
}

// madeBy says on which node a change was made, and with which token.
func madeBy(node, token string) string {
	if token != "" {
		return node + " (" + token + ")"
	}
	return cmp.Or(node, "-")
}

func (a *app) restoreVersionCmd() *cobra.Command {
	var version uint64
	var dryRun, force bool
	cmd := &cobra.Command{
		Use:               "restore NAME --at-version V",
		Short:             "Make a table what it was at an index, within what this node remembers",
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			r, err := a.client().RestoreVersion(ctx, args[0], version, dryRun, force)
			if err != nil {
				return err
			}
			if a.json || dryRun {
				return a.printImport(r)
			}
			before := fmt.Sprintf("in place of version %d", r.Was)
			switch {
			case r.Was == 0:
				before = "in place of no table"
			case r.Version == r.Was:
				before = "as it was already"
			}
			return a.say("%s: as at index %d, %s: %d added, %d changed, %d removed, %d unchanged", r.Table, version, before,
				r.Added, r.Changed, r.Removed, r.Unchanged)
		}),
	}
	cmd.Flags().Uint64Var(&version, "at-version", 0, "the `index`: the table's version as table list, watch and history show it")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "count what would change and change nothing")
	forceWriteFlag(cmd, &force)
	cmd.MarkFlagRequired("at-version")
	return cmd
}
