package entrycmd

// On a terminal, the history ends with hints on how to revert a change. A hint must not suggest a command that would be refused:
//
//	history of                 hints
//	all tables                 undo
//	one table                  undo, and table restore
//	one entry                  undo for that entry
//	a table with a source      edit the watched file, or change the database
//	one of postraft's tables   none
//
// A change is the list of records that have the same raft index. Users see that index in the column CHANGE, and pass it to --index and
// to --at-version.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// tableSources maps the name of a table to what fills it: api.FileSource for a watched file, another text for a database, and "" for a
// table that people edit.
type tableSources map[string]string

// isManaged reports whether a source or postraft itself writes a table. An undo or a restore would be refused there, or be overwritten.
func (s tableSources) isManaged(table string) bool {
	return s[table] != "" || dict.IsReserved(table)
}

// printRevertHints says how to revert the changes on the screen. They are sorted newest first, and there is at least one.
func (c *historyCommand) printRevertHints(ctx context.Context, changes [][]fsm.TableRecord) error {
	sources := c.fetchTableSources(ctx)
	c.printSourceHints(changes, sources)

	table := c.filter.Table
	canUndo := slices.ContainsFunc(changes, func(change []fsm.TableRecord) bool { return isUndoable(change, sources) })
	switch {
	case table == "":
		if canUndo {
			c.PrintWrappedf("To undo a change: %s", c.Suggest("undo --index CHANGE"))
		}
		return nil
	case sources.isManaged(table):
		return nil
	case c.filter.Key != nil:
		return c.printEntryHint(ctx, table, c.filter.Key)
	default:
		if canUndo {
			c.Printf("To undo one change:\n  %s", c.Suggest("undo --index CHANGE"))
		}
		oldestChange := changes[len(changes)-1]
		return c.printRestoreHint(ctx, table, oldestChange[0].Index)
	}
}

// printEntryHint says how to undo a change of one entry.
func (c *historyCommand) printEntryHint(ctx context.Context, table string, key []byte) error {
	history, err := c.Client().History(ctx, table, key)
	if err != nil {
		return err
	}
	if lastDroppedIndex := history.Begin; lastDroppedIndex > 0 {
		c.PrintWrappedf("The history may lack changes up to number %d.", lastDroppedIndex)
	}
	c.Printf("To undo a change of this entry:\n  %s", entryUndoCommand(c.App, table, key).With("--index", "CHANGE"))
	return nil
}

// printRestoreHint says how to restore a table. If the screen shows changes that are too old for that, it lists those that are not.
func (c *historyCommand) printRestoreHint(ctx context.Context, table string, oldestShownIndex uint64) error {
	history, err := c.Client().History(ctx, table, nil)
	if err != nil {
		return err
	}
	c.Printf("To return the table to its state after a change:\n  %s", c.Suggest("table restore", table).With("--at-version", "CHANGE"))

	// The table can be restored to any index from this one on. Before it, only the saved versions remain.
	restorableFrom := history.From
	if oldestShownIndex >= restorableFrom {
		return nil
	}
	var choices []string
	for _, saved := range history.Versions {
		if saved.Version < restorableFrom {
			choices = append(choices, fmt.Sprint(saved.Version))
		}
	}
	choices = append(choices, fmt.Sprintf("all from %d on", restorableFrom))
	c.PrintWrappedf("That is possible for these changes: %s.", strings.Join(choices, ", "))
	return nil
}

// fetchTableSources asks the agent for the source of each table. It returns nil on failure, because the history is useful without them.
func (c *historyCommand) fetchTableSources(ctx context.Context) tableSources {
	tables, err := c.DetailsClient().Purposes(ctx)
	if err != nil {
		return nil
	}
	sources := tableSources{}
	for _, table := range tables {
		sources[table.Table] = table.Source
	}
	return sources
}

// isUndoable reports whether "undo --index" accepts a change of this kind. A later change of the same entries can still prevent the undo.
func isUndoable(change []fsm.TableRecord, sources tableSources) bool {
	for _, record := range change {
		isAutomatic := record.ByCache() || record.Way == fsm.WayExpiry // Postfix has updated a cache, or an entry has expired.
		createsOrRenamesTable := record.Op == "create" || record.Op == "rename"
		if sources.isManaged(record.Table) || isAutomatic || createsOrRenamesTable {
			return false
		}
	}
	return true
}

// printSourceHints says where to revert the changes of each table that a watched file or a source fills.
func (c *historyCommand) printSourceHints(changes [][]fsm.TableRecord, sources tableSources) {
	var watched, synchronized []string
	for _, record := range slices.Concat(changes...) {
		switch sources[record.Table] {
		case "": // People edit this table, so the other hints apply.
		case api.FileSource:
			watched = append(watched, record.Table)
		default:
			synchronized = append(synchronized, record.Table)
		}
	}
	if len(watched) > 0 {
		c.PrintWrappedf("To revert a change of %s, edit its watched file.", joinAlternatives(watched))
	}
	if len(synchronized) > 0 {
		c.PrintWrappedf("To revert a change of %s, change its source.", joinAlternatives(synchronized))
	}
}

// joinAlternatives returns a text such as "relay or virtual", with each name once.
func joinAlternatives(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), " or ")
}
