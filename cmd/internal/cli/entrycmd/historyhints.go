package entrycmd

// On a terminal, the history ends with the commands that revert a change. This file offers only those that can succeed for some change on
// the screen. For example, a table that is imported from a watched file belongs to that file, so an undo is refused there, and the hint
// says to change the file instead.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// printWaysBack says how to revert the changes that have been shown. Each change has the records of one raft index.
func (c *historyCommand) printWaysBack(ctx context.Context, changes [][]fsm.TableRecord) error {
	sources := c.sourcesOfTables(ctx)
	canUndo := slices.ContainsFunc(changes, func(change []fsm.TableRecord) bool { return isUndoable(change, sources) })
	c.printOwnedTables(changes, sources)
	if c.filter.Table == "" {
		if canUndo {
			c.PrintWrappedf("To undo a change: %s", c.Suggest("undo --index CHANGE"))
		}
		return nil
	}
	if sources[c.filter.Table] != "" || dict.IsReserved(c.filter.Table) {
		return nil // A restore would be refused too, or be overwritten at once.
	}

	history, err := c.Client().History(ctx, c.filter.Table, c.filter.Key)
	if err != nil {
		return err
	}
	if c.filter.Key != nil {
		if history.Begin > 0 {
			c.PrintWrappedf("The history may lack changes up to number %d.", history.Begin)
		}
		c.Printf("To undo a change of this entry:\n  %s", entryUndoCommand(c.App, c.filter.Table, c.filter.Key).With("--index", "CHANGE"))
		return nil
	}

	if canUndo {
		c.Printf("To undo one change:\n  %s", c.Suggest("undo --index CHANGE"))
	}
	c.Printf("To return the table to its state after a change:\n  %s",
		c.Suggest("table restore", c.filter.Table).With("--at-version", "CHANGE"))
	if oldestShown := changes[len(changes)-1][0].Index; history.From > oldestShown {
		var restorable []string
		for _, version := range history.Versions {
			if version.Version < history.From {
				restorable = append(restorable, fmt.Sprint(version.Version))
			}
		}
		restorable = append(restorable, fmt.Sprintf("all from %d on", history.From))
		c.PrintWrappedf("That is possible for these changes: %s.", strings.Join(restorable, ", "))
	}
	return nil
}

// sourcesOfTables returns the api.TablePurpose.Source of each table, by name. It is empty if the agent cannot tell.
func (c *historyCommand) sourcesOfTables(ctx context.Context) map[string]string {
	purposes, err := c.DetailsClient().Purposes(ctx)
	if err != nil {
		return nil
	}
	sources := map[string]string{}
	for _, purpose := range purposes {
		sources[purpose.Table] = purpose.Source
	}
	return sources
}

// isUndoable reports whether "undo --index" accepts a change of this kind. A later change of the same entries can still prevent that.
func isUndoable(change []fsm.TableRecord, sources map[string]string) bool {
	return !slices.ContainsFunc(change, func(record fsm.TableRecord) bool {
		isOwned := sources[record.Table] != "" || dict.IsReserved(record.Table)
		isAutomatic := record.ByCache() || record.Way == fsm.WayExpiry
		return isOwned || isAutomatic || record.Op == "create" || record.Op == "rename"
	})
}

// printOwnedTables says where to revert the changes of each table that a watched file or a source fills.
func (c *historyCommand) printOwnedTables(changes [][]fsm.TableRecord, sources map[string]string) {
	var watched, synchronized []string
	for _, record := range slices.Concat(changes...) {
		switch sources[record.Table] {
		case "":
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
