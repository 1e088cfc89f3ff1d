package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/fsm"
	"postraft/ops/tables"
)

func (a *app) findCmd() *cobra.Command {
	var names []string
	cmd := &cobra.Command{
		Use:   "find TEXT",
		Short: "Print the entries of all tables whose key or value has TEXT, in any case; exit 1 if there is none",
		Args:  argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			out, list, outcome := bufio.NewWriter(a.out), newJSONList(a.out), errQuiet
			err := a.client().Find(ctx, args[0], names, func(h tables.Hit) error {
				if outcome = nil; a.json {
					return list.add(h)
				}
				_, err := fmt.Fprintf(out, "%s\t%s\t%s\n", h.Table, field(fsm.ToBytes(h.Key, h.KeyBase64)),
					lastField(fsm.ToBytes(h.Value, h.ValueBase64)))
				return err
			})
			if err == nil && a.json {
				err = list.end()
			}
			return cmp.Or(err, out.Flush(), outcome)
		}),
	}
	cmd.Flags().StringArrayVar(&names, "table", nil, "only in the table with this `name`; may be repeated")
	return a.withLocal(cmd)
}
