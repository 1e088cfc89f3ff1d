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
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// warnOfOmissions says what an undo leaves as it is, and what it may have reverted wrongly.
func (c *undoCommand) warnOfOmissions(undone tables.Undone) {
	c.warnOfModifiedEntries(undone)
	for _, table := range undone.KeptTables {
		c.warnOfKeptTable(table)
	}
	if slices.Contains(undone.Skipped, dict.TokenTable) {
		c.Warnf("this command does not revert the tokens; see: %s", c.Suggest("token list"))
	}
	for _, table := range slices.DeleteFunc(slices.Clone(undone.Skipped), dict.IsReserved) {
		c.Warnf("this command skips the entries of %s, which Postfix, a source or a watched file keeps up to date; "+
			"to revert them too, run: %s", table, c.withForce(c.RestoreByVersion(table, c.index-1)))
	}
	// Scripts are not told, because an undo has never promised them the settings.
	if c.ShowsConfirmations() {
		c.warnOfKeptSettings(undone)
	}
}

// warnOfKeptTable says why a table is left as it is, and how to revert it.
func (c *undoCommand) warnOfKeptTable(table tables.KeptTable) {
	switch {
	case table.Forgotten:
		c.Warnf("kept the table %s, which has been renamed since; the history no longer has its state before change %d", table.Table, c.index)
	case table.Renamed:
		c.Warnf("kept the table %s, which has been renamed since; to revert it too, and lose its later changes, run: %s",
			table.Table, c.revertCommands(table))
	default:
		c.Warnf("kept the table %s, whose later changes cannot be merged; to revert it too, and lose those changes, run: %s",
			table.Table, c.revertCommands(table))
	}
}

// warnOfKeptSettings says how each table gets its settings from before a restore.
func (c *undoCommand) warnOfKeptSettings(undone tables.Undone) {
	flags := map[string][]string{}
	for _, difference := range undone.SettingsToRevert {
		flags[difference.Table] = describe.FlagsToRevert(describe.SettingsToChange(difference.Present.Settings, difference.Previous.Settings))
	}
	for _, table := range undone.KeptSettings {
		if len(flags[table]) == 0 {
			c.Warnf("this command does not revert the settings of %s; see: %s", table, c.Suggest("table info", table))
			continue
		}
		c.Warnf("this command does not revert the settings of %s; to revert them, run: %s",
			table, c.Suggest("table set", table).With(flags[table]...))
	}
}

// withForce adds --force to a suggested command if this undo has it, because the same guards apply to both.
func (c *undoCommand) withForce(command app.Suggestion) app.Suggestion {
	if c.force {
		return command.With("--force")
	}
	return command
}

// undoOfUndo returns the command that reverts this undo, which has the given raft index. That command overcomes the same obstacles.
func (c *undoCommand) undoOfUndo(index uint64) app.Suggestion {
	command := c.UndoByIndex(index)
	if c.keepModified {
		command = command.With("--keep-modified")
	}
	return c.withForce(command)
}

// warnOfModifiedEntries names the entries that a later change has touched. The agent names only some.
func (c *undoCommand) warnOfModifiedEntries(undone tables.Undone) {
	unnamed := undone.Kept + undone.RevertedModified
	for _, table := range slices.Sorted(maps.Keys(undone.KeptKeys)) {
		partly := undone.PartlyKeptKeys[table]
		wholly := slices.DeleteFunc(slices.Clone(undone.KeptKeys[table]), func(key string) bool { return slices.Contains(partly, key) })
		c.warnOfKeys("kept as modified since", table, wholly)
		c.warnOfKeys("kept one value as modified since, and reverted the other (permanent or temporary)", table, partly)
		unnamed -= len(undone.KeptKeys[table])
	}
	for _, lost := range undone.Lost {
		c.warnOfLostValue(lost)
	}
	for _, table := range slices.Sorted(maps.Keys(undone.RevertedModifiedKeys)) {
		c.warnOfKeys("reverted although modified since, so check the result", table, undone.RevertedModifiedKeys[table])
		unnamed -= len(undone.RevertedModifiedKeys[table])
	}
	if unnamed > 0 {
		c.Warnf("of the entries that were modified since, %d are kept and %d reverted in all; see: %s",
			undone.Kept, undone.RevertedModified, c.Suggest("history"))
	}
}

// warnOfLostValue shows what a kept entry had before the undone change, so that the operator can merge the two values.
func (c *undoCommand) warnOfLostValue(lost tables.LostValue) {
	key := screen.FormatField(fsm.ToBytes(lost.Key, lost.KeyBase64))
	value := screen.FormatLastField(fsm.ToBytes(lost.Value, lost.ValueBase64))
	if lost.Expires.IsZero() {
		c.Warnf("%s in %s does not get back its value from before change %d: %s", key, lost.Table, c.index, value)
		return
	}
	c.Warnf("%s in %s does not get back its temporary value from before change %d, which was to last until %s: %s",
		key, lost.Table, c.index, screen.TimeOrDash(lost.Expires), value)
}

// warnOfKeys prints a warning such as "kept as modified since: 2 entries of virtual: info, sales", unless there are no keys.
func (c *undoCommand) warnOfKeys(verdict, table string, keys []string) {
	var fields []string
	for _, key := range keys {
		fields = append(fields, screen.FormatField([]byte(key)))
	}
	if len(fields) > 0 {
		c.Warnf("%s: %s of %s: %s", verdict, plural.Count(len(keys), "entry", "entries"), table, strings.Join(fields, ", "))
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
	// An undo that has committed nothing has no index.
	if len(result.Tables) == 0 || result.Index == 0 {
		done := app.Confirmationf("Nothing was changed, because nothing is left to undo of change %d.", c.index)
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
		done = app.Confirmationf("%s%s.", summary, c.describeDropped(ctx, result.Undone)).WithUndo(c.undoOfUndo(result.Index))
	}
	return c.PrintChange(done, result, "%s: undid change %d in %s", names, c.index, entries)
}

// showSample names the first reverted entries on a terminal.
func (c *undoCommand) showSample(undone tables.Undone) {
	if len(undone.Sample) == 0 {
		return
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
