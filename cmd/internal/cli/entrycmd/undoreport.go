package entrycmd

// This file reports the undo of a whole change. That is requested by a number, so a person also sees the first entries:
//
//	virtual: added help@example.com
//	virtual: changed info@example.com
//	Undid change 58 in 2 entries of virtual. To undo: postraft undo --index 61

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/plural"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// warnOfOmissions says what an undo leaves as it is.
func (c *undoCommand) warnOfOmissions(undone tables.Undone) {
	c.warnOfKeptEntries(undone)
	for _, table := range undone.KeptTables {
		c.Warnf("kept the table %s, whose later changes cannot be merged; to revert it too, and lose those changes, run: %s",
			table.Table, c.revertCommands(table))
	}
	if slices.Contains(undone.Skipped, dict.TokenTable) {
		c.Warnf("this command does not revert the tokens; see: %s", c.Suggest("token list"))
	}
	if rewritten := slices.DeleteFunc(slices.Clone(undone.Skipped), dict.IsReserved); len(rewritten) > 0 {
		c.Warnf("this command skips the entries that Postfix, a source or a watched file keeps up to date, in: %s", strings.Join(rewritten, ", "))
		c.Warnf("to return such a table to its state before the restore, run: %s", c.RestoreByVersion("TABLE", c.index-1))
	}
	// Scripts are not told, because an undo has never promised them the settings.
	if len(undone.KeptSettings) > 0 && c.ShowsConfirmations() {
		c.Warnf("this command does not revert the settings of: %s", strings.Join(undone.KeptSettings, ", "))
	}
}

// warnOfKeptEntries names the entries that keep a later change. The agent names only the first ones, and an older agent names none.
func (c *undoCommand) warnOfKeptEntries(undone tables.Undone) {
	unnamed := undone.Kept
	for _, table := range slices.Sorted(maps.Keys(undone.KeptKeys)) {
		var keys []string
		for _, key := range undone.KeptKeys[table] {
			keys = append(keys, screen.FormatField([]byte(key)))
		}
		c.Warnf("kept as modified since: %s of %s: %s", plural.Count(len(keys), "entry", "entries"), table, strings.Join(keys, ", "))
		unnamed -= len(keys)
	}
	if unnamed > 0 {
		c.Warnf("kept as modified since: %s in all; see: %s", plural.Count(undone.Kept, "entry", "entries"), c.Suggest("history"))
	}
}

// revertCommands returns a line for the shell that gives a kept table its state before the restore.
func (c *undoCommand) revertCommands(table tables.KeptTable) string {
	drop := c.Suggest("table drop", table.Table).String()
	restore := c.RestoreByVersion(table.Table, c.index-1).String()
	switch {
	case !table.Existed:
		return drop
	case table.HasOtherType:
		return drop + " && " + restore
	default:
		return restore
	}
}

// printUndone reports an undo that is no dry run.
func (c *undoCommand) printUndone(ctx context.Context, result undoChangeResult) error {
	if len(result.Tables) == 0 {
		done := app.Confirmationf("Nothing was changed, because nothing else is left of change %d.", c.index)
		return c.PrintChange(done, result, "nothing is left to undo of change %d", c.index)
	}
	c.showSample(result.Undone)

	names := strings.Join(result.Tables, ", ")
	entries := plural.Count(result.Entries, "entry", "entries")
	summary := fmt.Sprintf("Undid change %d in %s of %s", c.index, entries, names)
	var done app.Confirmation
	if result.RestoredLimits {
		// This has no exact undo, because another undo would delete the entries without setting the limit again.
		done = app.Confirmationf("%s, and restored its previous limits.", summary)
	} else {
		done = app.Confirmationf("%s%s.", summary, c.describeDropped(ctx, result.Undone)).WithUndo(c.UndoByIndex(result.Index))
	}
	return c.PrintChange(done, result, "%s: undid change %d in %s", names, c.index, entries)
}

// showSample names the first reverted entries on a terminal.
func (c *undoCommand) showSample(undone tables.Undone) {
	if len(undone.Sample) == 0 {
		return // The agent may be too old to name them.
	}
	for _, entry := range undone.Sample {
		c.Tell(fmt.Sprintf("%s: %s %s", entry.Table, entry.Effect, screen.FormatLastField([]byte(entry.Entry))), "")
	}
	if more := undone.Entries - len(undone.Sample); more > 0 {
		c.Tell(fmt.Sprintf("and %s more", screen.GroupDigits(more)), "")
	}
}

// describeDropped returns the end of a confirmation for an undo that has dropped the tables which the change had created, or "".
func (c *undoCommand) describeDropped(ctx context.Context, undone tables.Undone) string {
	if !c.ShowsConfirmations() {
		return ""
	}
	var dropped []string
	for _, name := range undone.Tables {
		if _, err := c.DetailsClient().Table(ctx, name); api.HasKind(err, api.NotFound) {
			dropped = append(dropped, name)
		}
	}
	if len(dropped) == 0 {
		return ""
	}
	return ", and dropped " + strings.Join(dropped, ", ")
}
