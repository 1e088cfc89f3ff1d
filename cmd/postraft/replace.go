package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/tables"
)

func (a *app) replaceCmd() *cobra.Command {
	var q tables.Replacement
	cmd := &cobra.Command{
		Use:   "replace OLD NEW|--remove",
		Short: "Replace or remove a recipient in the values of all hash tables, in one step",
		Args: func(_ *cobra.Command, args []string) error {
			if q.Remove && len(args) == 1 || !q.Remove && len(args) == 2 {
				return nil
			}
			return errors.New("want OLD NEW, or OLD --remove")
		},
		RunE: action(func(ctx context.Context, args []string) error {
			if q.Old = args[0]; !q.Remove {
				q.New = args[1]
			}
			r, err := a.client().Replace(ctx, q)
			if err == nil {
				err = a.printReplaced(r)
			}
			switch {
			case err != nil:
				return err
			case r.Refused != "":
				return ops.NobodyLeft(r)
			case len(r.Changes) == 0:
				return api.Errorf(api.NotFound, "there is no entry to change").Advise("look for the address with: postraft find")
			case r.DryRun:
				return a.say("%s would change", countEntries(len(r.Changes)))
			}
			err = a.say("%s changed; take it back with: postraft undo --index %d", countEntries(len(r.Changes)), r.Index)
			if err != nil {
				return err
			}
			return a.waitAllIfAsked(ctx, r.Index)
		}),
	}
	cmd.Flags().BoolVar(&q.Remove, "remove", false, "remove the recipient OLD")
	cmd.Flags().StringArrayVar(&q.Tables, "table", nil, "only in the table with this `name`; may be repeated")
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "show each entry that would change, and change none")
	cmd.Flags().BoolVar(&q.Force, "force", false, "delete the aliases that would have nobody left")
	a.waitAllFlag(cmd)
	return cmd
}

// printReplaced prints each change, and how many entries keep the recipient.
func (a *app) printReplaced(r tables.Replaced) error {
	if a.json {
		return printJSON(a.out, r)
	}
	out := bufio.NewWriter(a.out)
	for _, c := range r.Changes {
		value := lastField([]byte(c.Value))
		if value == "" {
			value = "(deleted)"
		}
		fmt.Fprintf(out, "%s\t%s\t%s -> %s\n", c.Table, field([]byte(c.Key)), lastField([]byte(c.Old)), value)
	}
	for _, s := range r.Skipped {
		fmt.Fprintf(out, "skipped %s of table %s: %s\n", countEntries(s.Entries), s.Table, s.Why)
	}
	return out.Flush()
}

func countEntries(n int) string {
	if n == 1 {
		return "1 entry"
	}
	return fmt.Sprint(n, " entries")
}
