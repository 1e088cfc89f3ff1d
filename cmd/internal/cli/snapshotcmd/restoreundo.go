package snapshotcmd

// This file works out the commands that revert a restore. They run in this order:
//
//	postraft table set virtual --max-entries off              loosens a restored limit, which would evict the returning entries
//	postraft undo --index 64 --keep-modified                  reverts the entries, and the creation and removal of tables
//	postraft table restore postraft.tokens --at-version 63    reverts the tokens, which "undo" skips
//	postraft table restore verify_cache --at-version 63       reverts a cache of Postfix, which "undo" skips too
//	postraft table set virtual --on-problem refuse            reverts the other settings
//
// All entries return with one command, because between two commands a domain could exist without its recipients. That command has
// --keep-modified, because on a busy site some entry has always changed again. A cache follows it, because restoring a cache also makes the
// relays forget the addresses that they have rejected while the entries were missing.

import (
	"fmt"
	"slices"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A restoreUndo is the way back from one restore.
type restoreUndo struct {
	app   *app.App
	index uint64 // of the restore

	first          []app.Suggestion // precede "undo --index"
	revertsEntries bool             // "undo --index" has something to do
	needsForce     bool             // a guard could refuse "undo --index"
	last           []app.Suggestion // follow "undo --index"

	omissions []string // what the commands do not revert, such as "the fallback copy mailboxes"
}

func newRestoreUndo(a *app.App, report api.RestoreReport) *restoreUndo {
	undo := &restoreUndo{app: a, index: report.Index}
	for _, table := range report.Changes {
		if changesContent(table) {
			undo.addContent(table)
		}
		undo.addSettings(table)
	}
	return undo
}

func (u *restoreUndo) commands() []app.Suggestion {
	if !u.revertsEntries {
		return slices.Concat(u.first, u.last)
	}
	undo := u.app.UndoByIndex(u.index).With("--keep-modified")
	if u.needsForce {
		undo = undo.With("--force")
	}
	return slices.Concat(u.first, []app.Suggestion{undo}, u.last)
}

// changesContent reports whether a restore changes more of a table than "table set" could.
func changesContent(table tables.RestoredTable) bool {
	isConverted := table.Type != table.PreviousType || table.Settings.NoUTF8 != table.PreviousSettings.NoUTF8
	return table.Created || table.Dropped || isConverted || table.Added+table.Changed+table.Removed > 0
}

// addContent adds the way back for the entries and the existence of a table. "undo --index" skips tokens, caches and fallback copies.
func (u *restoreUndo) addContent(table tables.RestoredTable) {
	holdsTokens := table.Table == dict.TokenTable
	switch {
	case table.Fallback:
		u.omit("the fallback copy %s", table.Table)
	case holdsTokens && table.Created:
		u.last = append(u.last, u.app.Suggest("table drop", table.Table))
	case holdsTokens, table.Cache && !table.Created:
		u.last = append(u.last, u.app.RestoreByVersion(table.Table, u.index-1))
	case table.Cache:
		u.omit("the new cache %s", table.Table)
	default:
		u.revertsEntries = true
		if table.Synchronized {
			u.omit("what a source or a watched file imports into %s", table.Table)
		}
		// The earlier state may have had problems, and it is still the state to return to.
		if table.Synchronized || table.Settings.OnProblem == dict.RefuseProblems {
			u.needsForce = true
		}
	}
}

// addSettings adds the commands that give a table its previous settings.
func (u *restoreUndo) addSettings(table tables.RestoredTable) {
	previous := table.PreviousSettings.Settings
	restored := table.Settings.Settings
	switch {
	case table.Created:
		// The table had no settings.
	case table.Dropped && table.Cache:
		// Postfix may create the table again before the undo, with limits of its own.
		u.setLast(table.Table, describe.Settings(previous))
	case table.Dropped && table.Synchronized:
		// So may a source, without any settings.
		u.setLast(table.Table, describe.SettingsToChange(dict.Settings{}, previous))
	case table.Dropped:
		// The table returns with its settings.
	default:
		loose := loosened(restored, previous)
		u.setFirst(table.Table, describe.SettingsToChange(restored, loose))
		u.setLast(table.Table, describe.SettingsToChange(loose, previous))
		if previous.MaxRemoval == 0 && restored.MaxRemoval != 0 {
			u.omit("the max-removal of %s, which cannot be unset", table.Table)
		}
	}
}

// setFirst adds a "table set" before the entries return.
func (u *restoreUndo) setFirst(table string, settings []describe.Setting) {
	if flags := describe.Flags(settings); len(flags) > 0 {
		u.first = append(u.first, u.app.Suggest("table set", table).With(flags...))
	}
}

// setLast adds a "table set" after the entries have returned.
func (u *restoreUndo) setLast(table string, settings []describe.Setting) {
	if flags := describe.FlagsToRevert(settings); len(flags) > 0 {
		u.last = append(u.last, u.app.Suggest("table set", table).With(flags...))
	}
}

func (u *restoreUndo) omit(format, table string) {
	u.omissions = append(u.omissions, fmt.Sprintf(format, table))
}

// loosened returns the restored settings with the previous limits, where those were looser. That includes the write deadline, because the
// table may become a pattern table again, which cannot have one.
func loosened(restored, previous dict.Settings) dict.Settings {
	restored.MaxEntries = looser(restored.MaxEntries, previous.MaxEntries)
	restored.ExpireAfter = looser(restored.ExpireAfter, previous.ExpireAfter)
	restored.WriteDeadline = looser(restored.WriteDeadline, previous.WriteDeadline)
	return restored
}

// looser returns the higher of two limits. Zero stands for no limit.
func looser[T ~int64](a, b T) T {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}
