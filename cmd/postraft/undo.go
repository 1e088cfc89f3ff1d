package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

func (a *app) undoCmd() *cobra.Command {
	var exact, force bool
	var index uint64
	cmd := &cobra.Command{
		Use:   "undo [TABLE KEY]",
		Short: "Put back what one change replaced, in one entry or in all; exit 1 if an entry has changed since",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 2 || len(args) == 0 && index != 0 {
				return nil
			}
			return errors.New("want TABLE KEY, or --index N, or both")
		},
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if len(args) == 0 {
				return a.undoStep(ctx, index, force)
			}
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

// undoStep undoes all changes that have an index.
func (a *app) undoStep(ctx context.Context, index uint64, force bool) error {
	if !a.timeoutSet {
		a.timeout = time.Minute // the step may be the import of a million entries
	}
	u, err := a.client().UndoStep(ctx, index, force)
	if err != nil {
		return err
	}
	if err := a.answer(u, "%s: undid change %d in %s", strings.Join(u.Tables, ", "), index, countEntries(u.Entries)); err != nil {
		return err
	}
	return a.waitAllIfAsked(ctx, u.Index)
}
