package tablecmd

// This file finds the undo of "table set". People run an undo unread, so there is one only if it restores exactly the earlier state.
//
// Usually that is another "table set" with the earlier values. But a lower --max-entries or --expire-after deletes entries. Only
// "postraft undo" brings those back, and it restores no other settings than these two limits.

import (
	"context"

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
	previous := before.Settings.Settings
	current := previous.With(c.settings.change)

	if !losesEntries(before, current) {
		if flags := flagsToRestore(previous, current); len(flags) > 0 {
			done = done.WithUndo(c.Suggest("table set", before.Name).With(flags...))
		}
		c.PrintConfirmation(done)
		return
	}

	trial := c.DetailsClient()
	trial.DryRun = true
	_, err := trial.UndoStep(ctx, index, false)
	switch {
	case err != nil: // The history does not keep the entries that a cache loses.
		c.PrintConfirmation(done)
	case differOnlyInLimits(previous, current):
		c.PrintConfirmation(done.WithUndo(c.UndoByIndex(index)))
	default:
		c.PrintConfirmation(done)
		c.Tell("The new limit deletes entries.", "To restore only those and the previous limit: "+c.UndoByIndex(index).String())
	}
}

// losesEntries reports whether new settings delete entries from a table, at once or earlier than they would have expired.
func losesEntries(table fsm.TableInfo, settings dict.Settings) bool {
	previous := table.Settings.ExpireAfter
	expiresEarlier := settings.ExpireAfter > 0 && (previous == 0 || settings.ExpireAfter < previous)
	isOverfull := settings.MaxEntries > 0 && int64(table.Entries) > settings.MaxEntries
	return isOverfull || expiresEarlier && table.Entries > 0
}

func differOnlyInLimits(previous, current dict.Settings) bool {
	current.MaxEntries = previous.MaxEntries
	current.ExpireAfter = previous.ExpireAfter
	return current == previous
}

// flagsToRestore returns the flags of "table set" that turn the current settings into the previous ones, or nil if no flags can.
func flagsToRestore(previous, current dict.Settings) []string {
	var flags []string
	for _, setting := range describe.SettingsToChange(current, previous) {
		if setting.Value == describe.NotSet {
			return nil // No value unsets max-removal. 50% is stricter than no setting, under which a published file may delete more.
		}
		flags = append(flags, "--"+setting.Flag, setting.Value)
	}
	if current.ExpireAfter != previous.ExpireAfter && previous.ExpireAfter > 0 {
		flags = append(flags, "--force") // The guards count a shorter lifetime as the deletion of all entries.
	}
	return flags
}
