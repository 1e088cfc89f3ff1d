package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// undoChangeTimeout replaces the default timeout for the undo of a whole change, which may have
// been the import of a million entries.
const undoChangeTimeout = time.Minute

// undoCommand implements "postraft undo".
type undoCommand struct {
	*app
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

func newUndoCommand(a *app) *cobra.Command {
	c := &undoCommand{app: a}
	cmd := &cobra.Command{
		Use:   "undo [TABLE KEY]",
		Short: "Revert a change",
		Long: `With TABLE and KEY, reverts the latest change of that entry, or its change at --index. With only --index, atomically reverts
the whole change: a replace, batch, import, apply, restore or drop.

Exits 1 without changing anything if an affected entry has been modified since, or if the change is no longer in this node's history.
With --keep-modified, such entries keep their newer values, and the rest of the change is reverted.`,
		Example: `  postraft undo virtual_alias info@example.com
  postraft undo --index 1234`,
		Args:              c.checkArgs,
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addWaitAllFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	addDryRunFlag(cmd, &c.dryRun)
	addOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().Uint64Var(&c.index, "index", 0, "`index` of the change, as shown by history (default: the newest change of the key)")
	cmd.Flags().BoolVar(&c.keepModified, "keep-modified", false, "with only --index: keep the entries that were modified since, and undo the rest")
	return cmd
}

func (c *undoCommand) checkArgs(_ *cobra.Command, args []string) error {
	if len(args) == 2 || len(args) == 0 && c.index != 0 {
		return nil
	}
	advice := "find the change and its index with: postraft history"
	if index, err := strconv.ParseUint(strings.Join(args, " "), 10, 64); err == nil {
		advice = "you may mean: " + undoByIndex(index)
	}
	return &usageError{
		text:  "want TABLE KEY, or --index N, or both",
		cause: "name the change to undo with --index N, or its entry as TABLE KEY",
		hint:  advice,
	}
}

func (c *undoCommand) run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return c.undoChange(ctx)
	}
	return c.undoEntry(ctx, args[0], args[1])
}

// undoEntry reverts one change of one key.
func (c *undoCommand) undoEntry(ctx context.Context, table, typedKey string) error {
	key, err := c.foldKey(ctx, table, typedKey, c.noFold)
	if err != nil {
		return err
	}
	agent := c.changeClient(c.dryRun)
	event, err := agent.Undo(ctx, table, key, c.index, c.force)
	if err != nil {
		return err
	}

	state := "has no entry"
	if event.Old != nil {
		state = "is " + formatField(event.Old)
	}
	result := undoEntryResult{Index: agent.Index(), Undone: event, DryRun: c.dryRun, Review: c.review}
	if c.dryRun {
		return c.printDryRun(result)
	}
	err = c.printChange(c.describeEntryUndo(ctx, table, result), result, "%s: undid change %d of %s: %s %s again",
		table, event.Index, formatAuthor(event.Node, event.Author()), formatField(key), state)
	if err != nil {
		return err
	}
	return c.waitAllIfRequested(ctx, result.Index)
}

// describeEntryUndo says what an entry is after an undo.
func (c *undoCommand) describeEntryUndo(ctx context.Context, table string, result undoEntryResult) confirmation {
	if !c.showsConfirmations() {
		return confirmation{}
	}
	reverted := result.Undone
	key := formatField(reverted.Key)
	undo, isKnown := c.findEvent(ctx, table, reverted.Key, result.Index)
	if !isKnown {
		return confirmationf("Undid change %d of %s in %s.", reverted.Index, key, table).withUndo(entryUndoCommand(table, reverted.Key))
	}
	done := confirmationf("Undid change %d, so %s has no entry for %s.", reverted.Index, table, key)
	if undo.New != nil {
		done = confirmationf("Undid change %d, so %s in %s is %s.", reverted.Index, key, table, describeItem(undo.NewItem(), time.Now()))
	}
	return done.withUndo(c.undoCommandForEvent(ctx, table, undo))
}

// undoChange reverts everything that was changed at --index.
func (c *undoCommand) undoChange(ctx context.Context) error {
	if !c.timeoutGiven {
		c.timeout = undoChangeTimeout
	}
	undone, err := c.changeClient(c.dryRun).UndoChange(ctx, c.index, c.keepModified, c.force)
	if err != nil {
		return err
	}
	if undone.Kept > 0 {
		c.warnf("kept as modified since: %s", plural.Count(undone.Kept, "entry", "entries"))
	}
	result := undoChangeResult{Undone: undone, DryRun: c.dryRun, Review: c.review}
	if c.dryRun {
		return c.printDryRun(result)
	}
	names := strings.Join(undone.Tables, ", ")
	entries := plural.Count(undone.Entries, "entry", "entries")
	done := confirmationf("Undid change %d in %s of %s%s.", c.index, entries, names, c.describeDropped(ctx, undone)).
		withUndo(undoByIndex(undone.Index))
	err = c.printChange(done, result, "%s: undid change %d in %s", names, c.index, entries)
	if err != nil {
		return err
	}
	return c.waitAllIfRequested(ctx, undone.Index)
}

// describeDropped returns the end of a confirmation for an undo that has dropped the tables which an apply had created, or "".
func (c *undoCommand) describeDropped(ctx context.Context, undone tables.Undone) string {
	if !c.showsConfirmations() {
		return ""
	}
	var dropped []string
	for _, name := range undone.Tables {
		if _, err := c.detailsClient().Table(ctx, name); api.HasKind(err, api.NotFound) {
			dropped = append(dropped, name)
		}
	}
	if len(dropped) == 0 {
		return ""
	}
	return ", and dropped " + strings.Join(dropped, ", ")
}

// tableRestoreCommand implements "postraft table restore".
type tableRestoreCommand struct {
	*app
	version uint64
	dryRun  bool
	force   bool
}

func newTableRestoreCommand(a *app) *cobra.Command {
	c := &tableRestoreCommand{app: a}
	cmd := &cobra.Command{
		Use:   "restore NAME --at-version V",
		Short: "Restore a previous version of a table",
		Long: `Restores a previous version of a table from this node's history, also if the table was dropped. This reverts all later changes
of the table. "postraft history TABLE" lists the changes; the version is the number of the last one to keep.`,
		Example:           "  postraft table restore virtual_alias --at-version 1234 --dry-run",
		Args:              cobra.MatchAll(exactArgs(1), requireVersion),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	addDryRunFlag(cmd, &c.dryRun)
	addOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().Uint64Var(&c.version, "at-version", 0, "`index` of the version, as shown by history in the column CHANGE")
	cmd.MarkFlagRequired("at-version")
	return cmd
}

// requireVersion says where to find the version, which cobra's error for a required flag would not.
func requireVersion(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("at-version") {
		return nil
	}
	return &usageError{text: "the flag --at-version is required", hint: "find the change to return to with: postraft history " + args[0]}
}

func (c *tableRestoreCommand) run(ctx context.Context, args []string) error {
	result, err := c.reviewed(c.client()).RestoreVersion(ctx, args[0], c.version, c.dryRun, c.force)
	if err != nil {
		return err
	}
	if c.json || c.dryRun {
		return c.printImportResult(result)
	}

	var replaced string
	switch result.Was {
	case 0:
		replaced = "in place of no table"
	case result.Version:
		replaced = "as it was already"
	default:
		replaced = fmt.Sprintf("in place of version %d", result.Was)
	}
	done := describeImport(fmt.Sprintf("Restored %s to change %d", result.Table, c.version), result)
	return c.printChange(done, result, "%s: as at index %d, %s: %s", result.Table, c.version, replaced, formatCounts(result))
}
