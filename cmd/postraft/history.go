package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/ops/tables"
)

func (a *app) historyCmd() *cobra.Command {
	var exact bool
	cmd := &cobra.Command{
		Use:   "history TABLE [KEY]",
		Short: "Print the changes of a key that this node remembers, or the versions of a table",
		Long: `Prints the changes of a key that this node remembers. Without a key it lists the former versions of the table, one for
each time that it was imported, restored, renamed or dropped, and names the index from which on every version is known.
"postraft table restore" can bring all these back.`,
		Args:              argCount(1, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			var key []byte
			if len(args) > 1 {
				var err error
				if key, err = a.fold(ctx, args[0], args[1], exact); err != nil {
					return err
				}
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
	foldFlag(cmd, &exact)
	return a.withLocal(cmd)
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
