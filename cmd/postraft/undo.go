package main

import (
	"context"

	"github.com/spf13/cobra"
)

func (a *app) undoCmd() *cobra.Command {
	var exact, force bool
	var index uint64
	cmd := &cobra.Command{
		Use:               "undo TABLE KEY",
		Short:             "Put back what one change of an entry replaced; exit 1 if the entry has changed since",
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			key, err := a.fold(ctx, args[0], args[1], exact)
			if err != nil {
				return err
			}
			c := a.client()
			e, err := c.Undo(ctx, args[0], key, index, force)
			if err != nil {
				return err
			}
			now := "has no entry"
			if e.Old != nil {
				now = "is " + field(e.Old)
			}
			if err := a.answer(map[string]any{"index": c.Index(), "undone": e}, "%s: undid change %d of %s: %s %s again",
				args[0], e.Index, madeBy(e.Node, e.Token), field(key), now); err != nil {
				return err
			}
			return a.waitAllIfAsked(ctx, c.Index())
		}),
	}
	cmd.Flags().Uint64Var(&index, "index", 0, "the `index` of the change, as history shows it (default: the newest change)")
	a.waitAllFlag(cmd)
	foldFlag(cmd, &exact)
	forceWriteFlag(cmd, &force)
	return cmd
}
