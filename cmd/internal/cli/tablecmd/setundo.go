package tablecmd

// This file finds the undo of "table set". People run an undo unread, so there is one only if it restores exactly the earlier state.
//
// Usually that is another "table set" with the earlier values. But a lower --max-entries or --expire-after deletes entries. Only
// "postraft undo" brings those back, and it restores no other settings than these two limits.

import (
	"context"
	"slices"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/fsm"
)

// tableForUndo describes a table before its change, unless nobody would see the undo. It reads through the leader, because this node may
// lack the latest settings. A failure only costs the undo, since the change itself reports it.
func (c *setCommand) tableForUndo(ctx context.Context, name string) (table fsm.TableInfo, isKnown bool) {
	if !c.ShowsConfirmations() {
		return fsm.TableInfo{}, false
	}
	agent := c.Client()
	agent.Warn = nil
	table, err := agent.Table(ctx, name)
	return table, err == nil
}

// confirmChange prints the confirmation for the change at a raft index. before describes the table without that change.
func (c *setCommand) confirmChange(ctx context.Context, before fsm.TableInfo, index uint64) {
	done := app.Confirmationf("Changed the settings of %s.", before.Name)
	previous := before.Settings.Settings // TableInfo wraps the dict.Settings in a type of its own.
	current := previous.With(c.settings.change)

	if !losesEntries(before, current) {
		if flags := flagsToRestore(current, previous); len(flags) > 0 {
			done = done.WithUndo(c.Suggest("table set", before.Name).With(flags...))
		}
		c.PrintConfirmation(done)
		return
	}

	switch {
	case !c.canUndoByIndex(ctx, index):
		c.PrintConfirmation(done)
	case differOnlyInLimits(current, previous):
		c.PrintConfirmation(done.WithUndo(c.UndoByIndex(index)))
	default:
		c.PrintConfirmation(done)
		c.Tell("The new limit deletes entries.", "To restore only those and the previous limit: "+c.UndoByIndex(index).String())
	}
}

// canUndoByIndex tests with a dry run whether "postraft undo" can revert the change at a raft index. For example, it cannot for a cache,
// whose lost entries the history does not keep. Any other error counts as no too, because an untested undo must not be suggested.
func (c *setCommand) canUndoByIndex(ctx context.Context, index uint64) bool {
	const force = false // The suggested command has no --force either.
	agent := c.DetailsClient()
	agent.DryRun = true
	_, err := agent.UndoStep(ctx, index, force)
	return err == nil
}

// losesEntries reports whether new settings delete entries from a table, at once or earlier than they would have expired.
func losesEntries(table fsm.TableInfo, settings dict.Settings) bool {
	previous := table.Settings.ExpireAfter
	expiresEarlier := settings.ExpireAfter > 0 && (previous == 0 || settings.ExpireAfter < previous)
	isOverfull := settings.MaxEntries > 0 && int64(table.Entries) > settings.MaxEntries
	return isOverfull || expiresEarlier && table.Entries > 0
}

func differOnlyInLimits(current, previous dict.Settings) bool {
	current.MaxEntries = previous.MaxEntries
	current.ExpireAfter = previous.ExpireAfter
	return current == previous
}

// flagsToRestore returns the flags of "table set" that turn the current settings into the previous ones, or nil if no flags can.
func flagsToRestore(current, previous dict.Settings) []string {
	settings := describe.SettingsToChange(current, previous)
	if slices.ContainsFunc(settings, func(setting describe.Setting) bool { return setting.Value == describe.NotSet }) {
		// No flag can unset max-removal again. Naming its default of 50% would not be the same, because the import of a watched file
		// may exceed the default, but not an explicit limit.
		return nil
	}
	flags := describe.Flags(settings)
	if current.ExpireAfter != previous.ExpireAfter && previous.ExpireAfter > 0 {
		// The undo may shorten the lifetime of the entries. The agent treats that like the deletion of all of them, which needs --force.
		flags = append(flags, "--force")
	}
	return flags
}
