package entrycmd

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// undoChangeTimeout replaces the default timeout for the undo of a whole change, which may have
// been the import of a million entries.
const undoChangeTimeout = time.Minute

type undoCommand struct {
	*app.App
	index  uint64
	noFold bool
	force  bool
	dryRun bool

	keepModified bool
}

// An undoChangeResult is the JSON result of "postraft undo --index N".
type undoChangeResult struct {
	tables.Undone
	DryRun bool `json:"dry_run,omitempty"`
	api.Review
}

// An undoEntryResult is the JSON result of "postraft undo TABLE KEY".
type undoEntryResult struct {
	Index  uint64       `json:"index"`
	Undone tables.Event `json:"undone"`
	DryRun bool         `json:"dry_run,omitempty"`
	api.Review
}

// NewUndo returns the command "postraft undo".
func NewUndo(a *app.App) *cobra.Command {
	c := &undoCommand{App: a}
	cmd := &cobra.Command{
		Use:   "undo [TABLE KEY]",
		Short: "Revert a change",
		Long: `To revert the latest change of one entry, give its TABLE and KEY. To revert an earlier change of that entry, add --index with the
change number that "postraft history" shows.

To revert a whole change, such as an import, apply, replace, batch, restore or drop, give only --index. The undo is atomic, and on a
terminal it lists the first entries that it has reverted.

If somebody has modified one of the entries since, the command changes nothing and exits 1. Repeat it with --keep-modified to leave
the modified entries as they are, and revert the rest. It also exits 1 if the change is no longer in this node's history.

To undo "snapshot restore", run all the commands that the restore has printed. This command alone does not revert tokens, settings,
the caches of Postfix, or entries that a source or a watched file has imported since.

When you undo a restore or another undo with --keep-modified, read the warnings. They list the entries that you should check, and
each table that was kept whole because its later changes cannot be merged, such as an edited regexp table. The command then exits 0
even if nothing was left to undo.`,
		Example: `  postraft undo virtual_alias info@example.com
  postraft undo --index 1234`,
		Args:              c.checkArgs,
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	app.AddDryRunFlag(cmd, &c.dryRun)
	app.AddOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().Uint64Var(&c.index, "index", 0, "number of the `change`, as shown by history (default: the newest change of the key)")
	cmd.Flags().BoolVar(&c.keepModified, "keep-modified", false, "with only --index: keep the entries that were modified since, and undo the rest")
	return cmd
}

func (c *undoCommand) checkArgs(_ *cobra.Command, args []string) error {
	if len(args) == 2 || len(args) == 0 && c.index != 0 {
		return nil
	}
	advice := "find the change and its number with: " + c.Suggest("history").String()
	if index, err := strconv.ParseUint(strings.Join(args, " "), 10, 64); err == nil {
		advice = "you may mean: " + c.UndoByIndex(index).String()
	}
	return &cmderr.Usage{
		Text:  "want TABLE KEY, or --index N, or both",
		Cause: "name the change to undo with --index N, or its entry as TABLE KEY",
		Hint:  advice,
	}
}

func (c *undoCommand) run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return c.undoChange(ctx)
	}
	return c.undoEntry(ctx, args[0], args[1])
}

func (c *undoCommand) undoEntry(ctx context.Context, table, typedKey string) error {
	key, err := foldKey(ctx, c.App, table, typedKey, c.noFold)
	if err != nil {
		return err
	}
	agent := c.ChangeClient(c.dryRun)
	event, err := agent.Undo(ctx, table, key, c.index, c.force)
	if err != nil {
		return err
	}

	if table == dict.TokenTable {
		c.warnOfTokenUndo(event)
	}

	state := "has no entry"
	if event.Old != nil {
		state = "is " + screen.FormatField(event.Old)
	}
	result := undoEntryResult{Index: agent.Index(), Undone: event, DryRun: c.dryRun, Review: c.Review}
	if c.dryRun && table == dict.TokenTable {
		// A preview lists no tokens, because their values have the hashes of the secrets.
		return c.PrintDryRun(result, "This would change the token "+screen.FormatField(event.Key)+".")
	}
	if c.dryRun {
		return c.PrintDryRun(result)
	}
	err = c.PrintChange(c.describeEntryUndo(ctx, table, result), result, "%s: undid change %d of %s: %s %s again",
		table, event.Index, describe.Author(event.Node, event.Author()), screen.FormatField(key), state)
	if err != nil {
		return err
	}
	return c.WaitAllIfRequested(ctx, result.Index)
}

func (c *undoCommand) describeEntryUndo(ctx context.Context, table string, result undoEntryResult) app.Confirmation {
	if !c.ShowsConfirmations() {
		return app.Confirmation{}
	}
	reverted := result.Undone
	key := screen.FormatField(reverted.Key)
	undo, isKnown := findEvent(ctx, c.App, table, reverted.Key, result.Index)
	if !isKnown {
		return app.Confirmationf("Undid change %d of %s in %s.", reverted.Index, key, table).
			WithUndo(entryUndoCommand(c.App, table, reverted.Key))
	}
	done := app.Confirmationf("Undid change %d, so %s has no entry for %s.", reverted.Index, table, key)
	switch {
	case table == dict.TokenTable:
		done = app.Confirmationf("Undid change %d of the token %s.", reverted.Index, key) // The value has the hash of the secret.
	case undo.New != nil:
		done = app.Confirmationf("Undid change %d, so %s in %s is %s.", reverted.Index, key, table, describeItem(undo.NewItem(), time.Now()))
	}
	return done.WithUndo(undoCommandForEvent(ctx, c.App, table, undo))
}

// undoChange reverts everything that was changed at --index.
func (c *undoCommand) undoChange(ctx context.Context) error {
	c.Timeout = c.TimeoutOr(undoChangeTimeout)
	undone, err := c.ChangeClient(c.dryRun).UndoChange(ctx, c.index, c.keepModified, c.force)
	if err != nil {
		return err
	}
	c.warnOfOmissions(undone)
	result := undoChangeResult{Undone: undone, DryRun: c.dryRun, Review: c.Review}
	if c.dryRun {
		return c.PrintDryRun(result)
	}
	if err := c.printUndone(ctx, result); err != nil {
		return err
	}
	return c.WaitAllIfRequested(ctx, undone.Index)
}
