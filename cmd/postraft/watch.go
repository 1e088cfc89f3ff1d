package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/tables"
)

func (a *app) watchCmd() *cobra.Command {
	var from uint64
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "watch TABLE",
		Short: "Print the changes of a table as they are applied, a line each",
		Long: `Prints the changes of a table as this node applies them, a line each, until Ctrl-C. When the agent restarts, the watch
continues where it was. If the agent is not back after --timeout, the watch ends, and says with which --from to go on.`,
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			var after *uint64
			if cmd.Flags().Changed("from") {
				after = &from
			}
			out := json.NewEncoder(a.out)
			out.SetEscapeHTML(false)
			return a.client().Watch(ctx, args[0], after, func(e tables.Event) error {
				if a.json {
					return out.Encode(e)
				}
				if e.New == nil {
					_, err := fmt.Fprintf(a.out, "%d\tdelete\t%s\n", e.Index, field(e.Key))
					return err
				}
				_, err := fmt.Fprintf(a.out, "%d\tput\t%s\t%s\n", e.Index, field(e.Key), lastField(e.New))
				return err
			}, func(err error) {
				fmt.Fprintln(a.err, oneLine("postraft: watch %s: %v; it goes on when the agent is back", args[0], api.Classify(err).Text))
			})
		}),
	}
	cmd.Flags().Uint64Var(&from, "from", 0, "begin with the changes after this `index`, instead of those to come")
	return cmd
}
